# A server before it joins a cluster: Debian with systemd, a database and SSH. The build context is the directory above.
ARG base
FROM ${base}

ARG LAB_FLAVOUR
ENV container=docker
COPY bare/packages.sh /opt/baton-lab/bare/
RUN /opt/baton-lab/bare/packages.sh

STOPSIGNAL SIGRTMIN+3
CMD ["/sbin/init"]
