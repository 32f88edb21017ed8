# A stand-in for RHEL 9: Debian 12's programs in RHEL's layout, with dnf, rpm, pcs and firewalld, and without apt, dpkg and crmsh.
# The build context has this directory, `bare`, and `conda`, an installation of MySQL 8.4 from conda-forge.
ARG base
FROM ${base} AS bare

# Some engines compare all files after each instruction, so the installation comes last.
ENV container=docker LAB_FLAVOUR=rhel
STOPSIGNAL SIGRTMIN+3
CMD ["/opt/baton-lab/bare/boot.sh"]
COPY . /opt/baton-lab/
RUN /opt/baton-lab/rhel/programs.sh && /opt/baton-lab/rhel/convert.sh /opt/baton-lab/conda && rm -r /opt/baton-lab/conda
