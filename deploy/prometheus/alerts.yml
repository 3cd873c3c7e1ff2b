# Each alert names its runbook. The severity "page" needs attention now, and "ticket" within days.
groups:
  - name: mucura
    rules:
      - alert: MucuraNodeDown
        expr: up{job="mucura"} == 0
        for: 3m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          runbook: docs/runbooks/dead-machine.md
      - alert: MucuraNodeNotReady
        expr: mucura_node_ready_state == 0
        for: 3m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready to serve clients"
          runbook: docs/runbooks/node-not-ready.md
      - alert: MucuraNoLeader
        expr: (sum by (site) (mucura_raft_leader_state) or sum by (site) (up{job="mucura"})) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.site }} has no leader and is unavailable"
          runbook: docs/runbooks/no-majority.md
      - alert: MucuraDataAtRisk
        expr: max by (site) (mucura_site_at_risk_stripes) > 0
        for: 1h
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} chunks of {{ $labels.site }} are degraded"
          runbook: docs/runbooks/data-at-risk.md
      - alert: MucuraDataUnreadable
        expr: max by (site) (mucura_site_unreadable_stripes) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} chunks of {{ $labels.site }} are unreadable"
          runbook: docs/runbooks/unreadable-data.md
      - alert: MucuraDriveOut
        expr: mucura_drive_online_state == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "drive {{ $labels.drive }} of {{ $labels.instance }} is out of service"
          runbook: docs/runbooks/failed-drive.md
      - alert: MucuraDriveSlow
        expr: max by (site) (mucura_site_slow_drives) > 0
        for: 20m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} drives of {{ $labels.site }} are much slower than the others"
          runbook: docs/runbooks/slow-drive.md
      - alert: MucuraDriveHung
        expr: mucura_drive_hung_state == 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "drive {{ $labels.drive }} of {{ $labels.instance }} hangs"
          runbook: docs/runbooks/slow-drive.md
      - alert: MucuraDrivesFill
        expr: sum by (site) (mucura_drive_free_bytes) < 0.15 * sum by (site) (mucura_drive_size_bytes)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "the drives of {{ $labels.site }} have less than 15 % free space"
          runbook: docs/runbooks/full-drives.md
      - alert: MucuraQuotasNearlyFull
        expr: max by (site) (mucura_site_nearly_full_quotas) > 0
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} users, groups or buckets of {{ $labels.site }} use at least 90 % of a quota"
          runbook: docs/runbooks/full-quota.md
      - alert: MucuraMetadataDiskFills
        expr: mucura_metadata_disk_free_bytes < 0.1 * mucura_metadata_disk_size_bytes
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "the metadata disk of {{ $labels.instance }} has less than 10 % free space"
          runbook: docs/runbooks/full-metadata-disk.md
      - alert: MucuraClockWrong
        expr: abs(mucura_clock_ahead_seconds) > 1 or mucura_clock_disputed_seconds > 0 or mucura_site_clock_jumped_state == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "the clock of {{ $labels.instance }} is wrong"
          runbook: docs/runbooks/wrong-clock.md
      - alert: MucuraCertificateInvalid
        expr: mucura_node_certificate_valid_state == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "the certificate of {{ $labels.instance }} has expired, or is not valid yet"
          runbook: docs/runbooks/expired-certificates.md
      - alert: MucuraS3CertificateExpires
        expr: mucura_s3_certificate_left_seconds < 14 * 86400
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the S3 certificate of {{ $labels.instance }} has expired, or expires within two weeks"
          runbook: docs/runbooks/expired-certificates.md
      - alert: MucuraCertificateExpires
        expr: mucura_certificate_left_seconds < 14 * 86400
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the certificate {{ $labels.certificate }} of {{ $labels.instance }} has expired, or expires within two weeks"
          runbook: docs/runbooks/expired-certificates.md
      - alert: MucuraCrlsOutdated
        expr: sum without (state) (mucura_grid_outdated_crls) > 0
        # fetch-crl runs every six hours.
        for: 7h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} CRLs on {{ $labels.instance }} are missing, have expired, or expire within a day"
          runbook: docs/runbooks/outdated-crls.md
      - alert: MucuraIssuerDown
        expr: min by (site, issuer) (mucura_issuer_up) == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "a node of {{ $labels.site }} cannot use the identity provider {{ $labels.issuer }}"
          runbook: docs/runbooks/outside-service.md
      - alert: MucuraMailServerDown
        expr: min by (site) (mucura_mail_server_up) == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "a node of {{ $labels.site }} cannot send mail"
          runbook: docs/runbooks/outside-service.md
      - alert: MucuraBackupOld
        expr: min by (site) (mucura_metadata_backup_age_seconds) > 2 * 86400
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.site }} has had no metadata backup for two days"
          runbook: docs/runbooks/old-backup.md
      - alert: MucuraBackendReadOnly
        expr: min by (site, backend) (mucura_backend_writable and mucura_backend_up == 1) == 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.site }} cannot write to the back end {{ $labels.backend }}"
          runbook: docs/runbooks/backend.md
      - alert: MucuraBackendDown
        expr: min by (site, backend) (mucura_backend_up) == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "a node of {{ $labels.site }} cannot read from the back end {{ $labels.backend }}"
          runbook: docs/runbooks/backend.md
      - alert: MucuraBackendBacklog
        # The backlog has not been empty for six hours, and is growing.
        expr: |
          max by (site, backend) (min_over_time(mucura_backend_backlog_bytes[6h])) > 0
            and max by (site, backend) (delta(mucura_backend_backlog_bytes[6h])) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "objects for the back end {{ $labels.backend }} pile up on the drives of {{ $labels.site }}"
          runbook: docs/runbooks/backend.md
      - alert: MucuraBackendLostBlobs
        expr: max by (site, backend) (mucura_backend_lost_blobs) > 0
        labels: {severity: page}
        annotations:
          summary: "the back end {{ $labels.backend }} has lost data of {{ $labels.site }}"
          runbook: docs/runbooks/backend.md
      - alert: MucuraDeletionsOnHold
        expr: max by (site) (mucura_site_hold_state) == 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.site }} deletes no old data until an operator ends the hold"
          runbook: docs/runbooks/hold.md
      - alert: MucuraServerErrors
        # A client that exceeds its rate limit gets 503, which is not a fault of the site.
        expr: |
          sum by (site) (rate(mucura_s3_requests_total{status=~"5.."}[5m]))
            - (sum by (site) (rate(mucura_s3_throttled_requests_total{outcome="rejected"}[5m]))
               or 0 * sum by (site) (rate(mucura_s3_requests_total[5m])))
            > 0.01 * sum by (site) (rate(mucura_s3_requests_total[5m]))
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "more than 1 % of the requests to {{ $labels.site }} fail"
          runbook: docs/runbooks/server-errors.md
      - alert: MucuraWorkFails
        expr: increase(mucura_work_failures_total[1h]) > 30
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "the background job {{ $labels.work }} keeps failing on {{ $labels.instance }}"
          runbook: docs/runbooks/failing-work.md
      - alert: MucuraMetadataCopyOld
        expr: mucura_work_completed_age_seconds{work="metadata-copies"} > 600
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has no up-to-date metadata copy on its drives"
          runbook: docs/runbooks/failing-work.md
      - alert: MucuraMetadataDiffers
        expr: mucura_metadata_differs_state == 1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has other metadata than the rest of its site"
          runbook: docs/runbooks/metadata-differs.md
      - alert: MucuraScrubOverdue
        expr: mucura_drive_scrub_age_seconds > ignoring (drive) group_left mucura_scrub_period_seconds
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not verified drive {{ $labels.drive }} within storage.scrub_days"
          runbook: docs/runbooks/failing-work.md
      - alert: MucuraEventsLost
        expr: delta(mucura_site_lost_events[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.site }} has dropped bucket notifications"
          runbook: docs/runbooks/lost-records.md
      - alert: MucuraAuditLinesLost
        expr: increase(mucura_audit_lost_lines[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} could not write its audit log"
          runbook: docs/runbooks/lost-records.md
      - alert: MucuraSiteAway
        expr: max by (site, exported_site) (mucura_site_connected_state) == 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.site }} cannot reach {{ $labels.exported_site }}"
          runbook: docs/runbooks/site-unreachable.md
      - alert: MucuraReplicationLags
        # MucuraSiteAway covers a site that is not connected.
        expr: >-
          max by (site, exported_site) (mucura_site_behind_seconds) > 3600
            and max by (site, exported_site) (mucura_site_connected_state) == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.exported_site }} lacks changes that {{ $labels.site }} made more than an hour ago"
          runbook: docs/runbooks/site-unreachable.md
      - alert: MucuraDeletionsHeld
        expr: max by (site, exported_site) (mucura_site_held_buckets) > 0
        labels: {severity: page}
        annotations:
          summary: "replication from {{ $labels.exported_site }} to {{ $labels.site }} is paused after a mass deletion"
          runbook: docs/runbooks/site-unreachable.md
