# A server before it joins a cluster: Debian with systemd, a database and SSH. The build context is the directory above.
ARG base
FROM ${base} AS bare

ARG LAB_FLAVOUR
ENV container=docker
COPY bare/packages.sh bare/node.sh /opt/baton-lab/bare/
RUN /opt/baton-lab/bare/packages.sh
COPY bare/boot.sh /opt/baton-lab/bare/

ENV LAB_FLAVOUR=${LAB_FLAVOUR}
STOPSIGNAL SIGRTMIN+3
CMD ["/opt/baton-lab/bare/boot.sh"]

# The same, with the packages that `baton setup` would install.
FROM bare AS preinstalled
COPY bare/preinstall.sh /opt/baton-lab/bare/
RUN /opt/baton-lab/bare/preinstall.sh
