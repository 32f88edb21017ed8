# The preinstalled sid node, with MySQL 8.0 or 8.4 in place of Debian's release.
# The build context has this directory and `conda`, an installation from conda-forge.
ARG base
FROM ${base} AS preinstalled

# In a layer of its own: some engines bring deleted files back if their directory is created again in the same layer.
RUN find /var/lib/mysql /var/log/mysql -mindepth 1 -delete
COPY conda /opt/baton-lab/conda
COPY mysql8/replace.sh /opt/baton-lab/mysql8/
RUN /opt/baton-lab/mysql8/replace.sh /opt/baton-lab/conda && rm -r /opt/baton-lab/conda
