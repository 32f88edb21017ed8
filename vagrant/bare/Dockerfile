# A server before it joins a cluster: Debian with systemd, a database and SSH. The build context is the directory above.
ARG base
FROM ${base} AS bare

# Some engines compare all files after each instruction, so the installation comes last.
ARG LAB_FLAVOUR
ENV container=docker LAB_FLAVOUR=${LAB_FLAVOUR}
STOPSIGNAL SIGRTMIN+3
CMD ["/opt/baton-lab/bare/boot.sh"]
COPY bare/*.sh /opt/baton-lab/bare/
RUN /opt/baton-lab/bare/packages.sh

# The same, with the packages that `baton setup` would install.
FROM bare AS preinstalled
RUN /opt/baton-lab/bare/preinstall.sh
