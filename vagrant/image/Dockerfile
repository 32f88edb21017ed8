# A cluster node. The build context is the directory above (image/ and provision/).
ARG base
FROM ${base} AS image

ARG LAB_FLAVOUR
COPY provision/packages.sh /opt/baton-lab/provision/
RUN /opt/baton-lab/provision/packages.sh \
 # The package's own data directory would only be copied into each volume and then thrown away.
 && rm -rf /var/lib/mysql/* /var/lib/apt/lists/* /var/cache/apt/archives/*.deb \
        /var/cache/apt/*.bin /var/cache/debconf/*-old /var/log/*.log /var/log/apt /var/log/mysql/* \
 && ln -s /opt/baton-lab/image/crm.sh /usr/local/bin/crm

COPY . /opt/baton-lab/

# A server that is killed has lost its parent long before: PID 1 must reap it.
ENTRYPOINT ["/usr/bin/tini", "--", "/opt/baton-lab/image/entry.sh"]
