# A stand-in for RHEL 9: Debian 12's programs in RHEL's layout, with dnf, rpm, pcs and firewalld, and without apt, dpkg and crmsh.
# The build context has this directory, `bare`, and `conda`, an installation of MySQL 8.4 from conda-forge.
ARG base
FROM ${base} AS bare

ENV container=docker
COPY rhel/programs.sh /opt/baton-lab/rhel/
RUN /opt/baton-lab/rhel/programs.sh
COPY conda /opt/baton-lab/conda
COPY rhel /opt/baton-lab/rhel/
COPY bare /opt/baton-lab/bare/
RUN /opt/baton-lab/rhel/convert.sh /opt/baton-lab/conda && rm -r /opt/baton-lab/conda

ENV LAB_FLAVOUR=rhel
STOPSIGNAL SIGRTMIN+3
CMD ["/opt/baton-lab/bare/boot.sh"]
