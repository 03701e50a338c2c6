# Alert rules for Prometheus. They expect one job for each cluster, whose name contains kvd or etcd, with the members as its instances.
# The labels cluster and namespace also tell clusters apart.
# MONITORING in kvd(8) explains the metrics, and each runbook_url leads to the remedy.
groups:
  - name: kvd
    rules:
      - alert: KvdMemberDown
        expr: up{job=~".*(kvd|etcd).*"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond. Run kvctl doctor."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdmemberdown"
      - alert: KvdMajorityDown
        expr: avg by (cluster, namespace, job) (up{job=~".*(kvd|etcd).*"}) <= 0.5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No majority of {{ $labels.job }} responds. Start the members, or see kvd-recovery(7)."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdmajoritydown"
      # A pod without an address is no target, so it has no series up.
      - alert: KvdNoTargets
        expr: >-
          group by (cluster, namespace, job) (max_over_time(up{job=~".*(kvd|etcd).*"}[1d]))
          unless group by (cluster, namespace, job) (up{job=~".*(kvd|etcd).*"})
          or absent_over_time(up{job=~".*(kvd|etcd).*"}[1d])
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus finds no member of {{ $labels.job }}. Check the pods and the service discovery."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdnotargets"
      - alert: KvdNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no leader, so its clients cannot write. Run kvctl doctor."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdnoleader"
      - alert: KvdFrequentElections
        expr: increase(etcd_server_leader_changes_seen_total[15m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen more than 5 new leaders in 15 minutes. Check the disks and the network."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdfrequentelections"
      - alert: KvdStateDiverged
        expr: kvd_state_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "The data of {{ $labels.instance }} differs from that of the majority. See DIVERGED MEMBERS in kvd(8)."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdstatediverged"
      - alert: KvdDataRepaired
        expr: kvd_repair_in_progress == 1 or (kvd_last_repair_timestamp_seconds > 0 and time() - kvd_last_repair_timestamp_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged files, and replaces them by itself. Check its disk."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvddatarepaired"
      - alert: KvdAcknowledgedEntriesLost
        expr: increase(kvd_peer_lost_entries_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The disk of a member has lost acknowledged writes. The log of {{ $labels.instance }} names it (peer-lost-entries)."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdacknowledgedentrieslost"
      - alert: KvdAlarm
        expr: kvd_condition_seconds{condition="alarm"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports an alarm, so writes are refused. Run kvctl doctor."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdalarm"
      - alert: KvdSlowOrBrokenPart
        expr: kvd_condition_seconds{condition!="alarm"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has the condition {{ $labels.condition }}. See SLOW AND BROKEN PARTS in kvd(8)."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdsloworbrokenpart"
      - alert: KvdSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 1 in 100 flushes of the log on {{ $labels.instance }} take over 250 ms."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdslowdisk"
      - alert: KvdQuotaNearlyReached
        expr: etcd_mvcc_db_total_size_in_bytes / (etcd_server_quota_backend_bytes > 0) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of --quota-backend-bytes. Compact, delete keys, or raise the quota."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdquotanearlyreached"
      - alert: KvdDiskNearlyFull
        expr: kvd_disk_free_bytes < kvd_disk_low_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full. See DISK FULL in kvd-recovery(7)."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvddisknearlyfull"
      - alert: KvdConnectionsNearlyExhausted
        expr: kvd_client_connections / kvd_client_connections_max > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has over 80% of the client connections that it accepts."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdconnectionsnearlyexhausted"
      - alert: KvdCertificateExpiresSoon
        expr: kvd_certificate_renewal_timestamp_seconds < time()
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Renew {{ $labels.file }} on {{ $labels.instance }}."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdcertificateexpiressoon"
      # The age is taken at the time of the scrape. max_over_time bridges the seconds in which a restarted service has proven nothing yet.
      - alert: KvdArchiveBehind
        expr: >-
          timestamp(kvd_backup_complete_timestamp_seconds) - max_over_time(kvd_backup_complete_timestamp_seconds[5m])
          > ignoring (place) group_left () kvd_backup_max_loss_seconds
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.place }} of {{ $labels.instance }} lacks more writes than MAX_LOSS allows. Run kvsnap status."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdarchivebehind"
      - alert: KvdBackupStepFailing
        expr: max without (state) (kvd_backup_step_state{state!~"ok|pending"})
        for: 15s
        labels: {severity: warning}
        annotations:
          summary: "The backups of {{ $labels.instance }} have a problem in the step {{ $labels.step }}. Run kvsnap status."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdbackupstepfailing"
      # Only the member beside a backup service reports on it. If that machine is lost, the two rules above have no series left.
      - alert: KvdBackupsEnded
        expr: >-
          group by (cluster, namespace, job, place) (max_over_time(kvd_backup_complete_timestamp_seconds[7d]))
          unless group by (cluster, namespace, job, place) (kvd_backup_complete_timestamp_seconds)
          and on (cluster, namespace, job) up == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "No member of {{ $labels.job }} reports its {{ $labels.place }} any more. Run kvsnap setup on a member's machine."
          runbook_url: "file:///usr/share/doc/kvd/guides/monitoring.md#kvdbackupsended"
