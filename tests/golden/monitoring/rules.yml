# Written by `kuboard-ha plan --monitoring` for the cluster kuboard. The next run overwrites this file.
groups:
  - name: "kuboard-ha-kuboard-services"
    interval: 15s
    rules:
      # A member restarts within seconds during a rolling update.
      - alert: KuboardEtcdMemberDown
        expr: '(etcd_server_has_leader{job="etcd-kuboard"} or 0 * up{job="etcd-kuboard"}) == 0'
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: The etcd member on {{ $labels.host }} does not answer or has no leader."
          next: "kuboard-ha status"
      - alert: KuboardEtcdNoQuorum
        expr: 'max by (cluster) (etcd_server_has_leader{job="etcd-kuboard"} or 0 * up{job="etcd-kuboard"}) == 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "kuboard: None of the reachable etcd members has a leader. Without quorum, users cannot log in."
          next: "kuboard-ha status"
      - alert: KuboardEtcdFillingUp
        expr: 'etcd_mvcc_db_total_size_in_bytes{job="etcd-kuboard"} / etcd_server_quota_backend_bytes{job="etcd-kuboard"} > 0.6'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: The etcd database on {{ $labels.host }} uses {{ $value | humanizePercentage }} of its quota. A full database rejects all writes."
          next: "kuboard-ha explain etcd.alarm"
      - alert: KuboardEtcdSlowDisk
        expr: 'histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd-kuboard"}[5m])) > 0.5'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: etcd on {{ $labels.host }} waits more than 500 ms for its disk. Logins are slow, and the leader may change."
          next: "on {{ $labels.host }}: journalctl -u etcd -n 50"
      # A rolling update changes the leader once or twice.
      - alert: KuboardEtcdLeaderUnstable
        expr: 'max by (cluster) (increase(etcd_server_leader_changes_seen_total{job="etcd-kuboard"}[30m])) > 6'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: The etcd leader changed more than 6 times in 30 min. The network or a disk may be slow."
          next: "kuboard-ha status"
      - alert: KuboardAuditLogDown
        expr: 'up{job="questdb-kuboard"} == 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: QuestDB on {{ $labels.host }} does not answer. Without it, Kuboard cannot write its audit log."
          next: "kuboard-ha status"
      - alert: KuboardBalancerDown
        expr: 'up{job="haproxy-kuboard"} == 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: HAProxy on {{ $labels.host }} does not answer. Without it, this host cannot serve users."
          next: "kuboard-ha status"
      - alert: KuboardReplicaDown
        expr: 'max by (cluster) (haproxy_backend_active_servers{job="haproxy-kuboard",proxy="logins"}) < 3'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: Only {{ $value }} of 3 replicas accept logins."
          next: "kuboard-ha status"
      - alert: KuboardNoReplica
        expr: 'max by (cluster) (haproxy_backend_active_servers{job="haproxy-kuboard",proxy="logins"}) == 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "kuboard: No replica accepts logins."
          next: "kuboard-ha status"
      - alert: KuboardForwardedPortDown
        expr: 'max by (cluster, proxy) (haproxy_backend_active_servers{job="haproxy-kuboard",proxy=~"port-.+"}) == 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "kuboard: None of the machines behind {{ $labels.proxy }} answers."
          next: "kuboard-ha status"
  # These rules need the output of `kuboard-ha status -o prometheus`, written at least every 5 min.
  - name: "kuboard-ha-kuboard-status"
    rules:
      - alert: KuboardStatusMissing
        expr: 'absent(kuboard_ha_observation_timestamp_seconds{cluster="kuboard"})'
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: Prometheus has no status metrics for this cluster, so its backups and certificates are not monitored."
          next: "kuboard-ha status -o prometheus"
      - alert: KuboardStatusStale
        expr: 'time() - kuboard_ha_observation_timestamp_seconds{cluster="kuboard"} > 900'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: The status is {{ $value | humanizeDuration }} old. The job that writes it has stopped or is failing."
          next: "kuboard-ha status -o prometheus"
      - alert: KuboardDown
        expr: 'kuboard_ha_verdict{cluster="kuboard",verdict="down"} == 1'
        for: 6m
        labels: { severity: critical }
        annotations:
          summary: "kuboard: The cluster is down."
          next: "kuboard-ha status"
      - alert: KuboardNotHealthy
        expr: 'kuboard_ha_verdict{cluster="kuboard",verdict="healthy"} == 0'
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: The cluster has been unhealthy for 30 min."
          next: "kuboard-ha status"
      - alert: KuboardAddressHeldTwice
        expr: 'kuboard_ha_balancer_address_holders{cluster="kuboard"} > 1'
        for: 6m
        labels: { severity: critical }
        annotations:
          summary: "kuboard: {{ $value }} hosts hold the floating address. A firewall may be dropping VRRP packets between them."
          next: "kuboard-ha status"
      - alert: KuboardBackupLate
        expr: 'kuboard_ha_backup_age_seconds{cluster="kuboard"} > 2 * kuboard_ha_backup_interval_seconds{cluster="kuboard"}'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: The newest backup ({{ $labels.kind }}) is {{ $value | humanizeDuration }} old."
          next: "kuboard-ha backup"
      - alert: KuboardBackupMissing
        expr: 'kuboard_ha_backup_exists{cluster="kuboard"} == 0'
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "kuboard: There is no backup ({{ $labels.kind }})."
          next: "kuboard-ha backup"
      - alert: KuboardBackupFailing
        expr: 'kuboard_ha_backup_failing{cluster="kuboard"} == 1'
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "kuboard: New backups ({{ $labels.kind }}) are failing."
          next: "kuboard-ha status"
      - alert: KuboardDiskLow
        expr: 'kuboard_ha_disk_free_bytes{cluster="kuboard"} < 1024 ^ 3'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: {{ $labels.mountpoint }} on {{ $labels.host }} has less than 1 GiB of free space."
          next: "kuboard-ha check"
      - alert: KuboardCertificateExpiresSoon
        expr: 'kuboard_ha_certificate_expiry_timestamp_seconds{cluster="kuboard"} - time() < 30 * 86400'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "kuboard: The certificate of {{ $labels.certificate }} expires in less than 30 days."
          next: "replace the file with a renewed certificate, then run: kuboard-ha up"
      - alert: KuboardCertificateExpires
        expr: 'kuboard_ha_certificate_expiry_timestamp_seconds{cluster="kuboard"} - time() < 7 * 86400'
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "kuboard: The certificate of {{ $labels.certificate }} has expired or expires in less than 7 days."
          next: "replace the file with a renewed certificate, then run: kuboard-ha up"
