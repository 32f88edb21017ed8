# Prometheus alerting rules for `baton serve`. See docs/http.md.
# They expect one job per cluster, with a name that begins with "baton". Every node reports the state of the whole cluster, so
# the rules combine the nodes' samples into one alert.
groups:
  - name: baton
    rules:
      - alert: BatonNoPrimary
        expr: max by (job, resource) (baton_cluster_available) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Clients cannot write to {{ $labels.resource }}. Run: baton status"

      - alert: BatonSeveralPrimaries
        expr: >-
          sum by (job, resource) (baton_role{role=~"primary|writable"}) > 1
          unless on (job, resource) baton_cluster_dual_primary == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Several servers of {{ $labels.resource }} are writable. Run: baton status"

      - alert: BatonFailoverUnsafe
        expr: max by (job, resource) (baton_failover_safe) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A failover of {{ $labels.resource }} is impossible or could lose data. Run: baton explain"

      - alert: BatonReplicaBroken
        expr: baton_replica_lag_seconds == +Inf
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is not replicating. Run: baton explain {{ $labels.node }}"

      - alert: BatonReplicaLagging
        expr: baton_replica_lag_seconds > 30 < +Inf
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} lags by {{ $value }} s. Run: baton status"

      - alert: BatonProblem
        expr: max by (job, resource, kind) (baton_problems{kind!~"maintenance|replica-.*"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.resource }} has a problem of the kind {{ $labels.kind }}. Run: baton status"

      - alert: BatonMaintenanceForgotten
        expr: max by (job, resource) (baton_problems{kind="maintenance"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Standby or maintenance mode has lasted for an hour. Run: baton status"

      - alert: BatonFailover
        expr: time() - max by (job, resource) (baton_last_failover_timestamp_seconds) < 600
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.resource }} has failed over. Run: baton history"

      - alert: BatonFailoverMayHaveLostData
        expr: >-
          time() - max by (job, resource) (baton_last_failover_timestamp_seconds) < 3600
          and max by (job, resource) (baton_last_failover_lossless) == 0
        labels: {severity: critical}
        annotations:
          summary: "The last failover of {{ $labels.resource }} may have lost transactions. Run: baton history"

      - alert: BatonDown
        expr: up{job=~"baton.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down, or its data is stale. Run there: systemctl status baton-serve baton-observer"
