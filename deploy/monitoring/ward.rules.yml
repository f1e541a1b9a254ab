# Prometheus alert rules for Ward. docs/operate/monitoring.md says how to install them.
#
# Name the scrape jobs of nodes, gateways and the collector so that they begin with "ward", and
# scrape at least once a minute. "critical" means that devices or their archive are affected, or
# will be soon.
#
# Most counters do not exist before their first increment, which increase() therefore misses. The
# second half of their expressions is true for a counter that has just appeared.
groups:
  - name: ward-processes
    rules:
      - alert: WardProcessDown
        expr: up{job=~"ward.*", backup_of=""} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A process of Ward or its host is off, or Prometheus cannot reach it."
      - alert: WardProgramReplaced
        # During an upgrade this is normal.
        expr: ward_program_replaced == 1
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "The process does not run the installed program; finish the upgrade."
      - alert: WardCollectorBackupTooOld
        # The target is the node exporter of the collector's host, and each backup renews the file.
        # This also fires if the exporter is down, the file is missing, or its time is far ahead.
        expr: |
          up{backup_of="collector"} unless on (instance)
            abs(time() - node_textfile_mtime_seconds{file=~".*ward-collector-backup.prom"}) < 26 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No backup of the collector is known for 26 hours; see `journalctl -u ward-collector-backup`."
      - alert: WardDiskLow
        expr: ward_disk_low == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.folder }} disk has little space or less than 14 days left; free some space."
      - alert: WardDiskFull
        expr: ward_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.folder }} disk is nearly full, and writes are about to fail; free some space."
      - alert: WardDiskNotMeasured
        # Only NaN differs from itself.
        expr: ward_disk_free_bytes != ward_disk_free_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.folder }} disk is missing, read-only or hanging."

  - name: ward-nodes
    rules:
      - alert: WardClusterToleratesNoFailure
        # One voter is a trial.
        expr: ward_cluster_failure_tolerance < 1 and ward_cluster_voters >= 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "One more failure stops the KMS; `ward cluster status --check` says why."
      - alert: WardClusterUnhealthy
        expr: ward_cluster_healthy == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node has a problem; `ward cluster status` names it."
      - alert: WardGatewayUnhealthy
        expr: ward_gateway_healthy == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The gateway {{ $labels.gateway }} is off, cut off or has a fault. Its devices may have no connection; see `ward cluster status`."
      - alert: WardDevicesWithoutGateway
        expr: ward_devices_without_gateway > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The edge gateway of some devices is revoked or has never started; see `ward cluster status`."
      - alert: WardRoutesNotDelivering
        # Those of life support raise WardLifeSupportCutOff.
        expr: ward_routes_not_delivering{criticality!="life-support"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "All recent attempts on some routes have failed; `ward cluster status` names them."
      - alert: WardSpareNotWorking
        expr: ward_spare_faults > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A core or a standby edge could not take over; `ward cluster status` names it."
      - alert: WardDeliveryUnknown
        expr: ward_delivery_unreported_gateways > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Gateways do not report whether their routes deliver; start or upgrade them."
      - alert: WardGatewayCloned
        expr: ward_gateway_hosts > 1
        labels: {severity: warning}
        annotations:
          summary: "Several hosts have run as {{ $labels.gateway }}; see `ward cluster status`."
      - alert: WardSealDoesNotOpen
        expr: ward_seals_healthy == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A seal does not open, so nodes may stay sealed after a restart; see `ward seal status`."
      - alert: WardFormerClusterRuns
        expr: ward_generation_healthy == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A former cluster runs beside a restored one; `ward cluster status` says which this is."
      - alert: WardAuditUnavailable
        expr: ward_audit_available == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The node cannot write its audit log and uses no key. Look at its disk."
      - alert: WardAuditNotAnchored
        expr: ward_audit_unanchored_lines > 0 unless ward_audit_anchored_age_seconds < 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Audit records of the node are not anchored in the cluster."
      - alert: WardKeyRotationsOverdue
        expr: ward_key_rotations_overdue > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Keys are not rotated when they are due."
      - alert: WardKeyRotationFailed
        expr: |
          increase(ward_key_rotations_total{outcome="failed"}[10m]) > 0
          or (ward_key_rotations_total{outcome="failed"} > 0
            unless last_over_time(ward_key_rotations_total{outcome="failed"}[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "A scheduled rotation of a key failed; the leader's log has the reason."
      - alert: WardQuotaExceeded
        expr: |
          increase(ward_quota_refused_total[10m]) > 0
          or (ward_quota_refused_total > 0
            unless last_over_time(ward_quota_refused_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "An identity uses keys more than its quota allows. It may have been stolen."
      - alert: WardPolicyUnreadable
        expr: ward_policies_unreadable > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A stored policy cannot be read; `ward policy list` names it."
      - alert: WardSealed
        expr: ward_sealed == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The node lacks the root key, or the cluster is sealed by hand."
      - alert: WardBackupTooOld
        expr: ward_backup_verified_age_seconds > 26 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No backup of the last 26 hours is verified."
      - alert: WardChangesNotBackedUp
        expr: ward_backup_unsaved_changes > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A restore would lose changes; `ward cluster status` says why."
      - alert: WardBackupFailing
        expr: ward_backup_failing == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Scheduled backups fail; `ward cluster status` says why."
      - alert: WardNodeCannotBackUp
        expr: ward_backup_nodes_unable > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node could not write backups as the leader; `ward cluster status` names it."
      - alert: WardDeletionPostponed
        expr: ward_deletions_postponed == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A destruction or deletion is postponed; `ward cluster status` says why."
      - alert: WardKmipFailing
        expr: ward_kmip_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A KMIP listener does not serve, or soon will not; `ward kmip status` says why."
      - alert: WardAuditBackupFailed
        expr: |
          increase(ward_backup_audit_failures_total[10m]) > 0
          or (ward_backup_audit_failures_total > 0
            unless last_over_time(ward_backup_audit_failures_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "The node's audit files are not copied to the backup target."
      - alert: WardClusterRestored
        expr: |
          max without (instance) (max_over_time(ward_cluster_generation[1h]))
          > min without (instance) (min_over_time(ward_cluster_generation[1d]))
        labels: {severity: warning}
        annotations:
          summary: "The cluster was restored from a backup."

  - name: ward-gateways
    rules:
      - alert: WardGatewayNotReady
        expr: ward_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The gateway serves no device, or archives nothing; `ward gateway status` says why."
      - alert: WardFloatingAddress
        expr: sum by (address) (ward_floating_address_present) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} edge gateways have {{ $labels.address }}, not one; check keepalived and the cables at their hosts."
      - alert: WardDevicesWithFault
        expr: ward_devices_with_fault > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Devices are not served, not archived or at risk: {{ $labels.reason }}."
      - alert: WardFirewallGap
        # The second part is for a gateway that was away meanwhile; its count outlasts a restart.
        expr: >-
          increase(ward_firewall_gaps_total[10m]) > 0
          or ward_firewall_gaps_total > last_over_time(ward_firewall_gaps_total[1d] offset 10m)
        labels: {severity: critical}
        annotations:
          summary: "The gateway's host has lacked its firewall rules; the event `firewall_gap` says for how long."
      - alert: WardCoreGatewayDown
        expr: ward_core_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The core gateway {{ $labels.core }} does not answer this edge gateway."
      - alert: WardLeaseExpired
        expr: ward_lease_seconds == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The gateway does not reach the KMS. It serves on its last state, and gets no orders."
      - alert: WardOfflineTimeEnding
        expr: ward_offline_time_left_seconds < 1200 and ward_lease_seconds == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Without the KMS, the gateway cuts a device in {{ $value | humanizeDuration }}."
      - alert: WardFlowsRefused
        expr: |
          increase(ward_flows_refused_total[10m]) > 0
          or (ward_flows_refused_total > 0
            unless last_over_time(ward_flows_refused_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "Connections are refused: {{ $labels.reason }}."
      - alert: WardPlaintextFlows
        expr: ward_plain_flows > 0
        labels: {severity: warning}
        annotations:
          summary: "Devices send plain text."
      - alert: WardCertificateExpiring
        expr: ward_certificate_expires_seconds - time() < 6 * 3600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Certificates are not renewed, and one expires within 6 hours."
      - alert: WardTlsProfileCertificateExpiring
        expr: ward_tls_profile_certificate_expires_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate that devices with TLS are shown expires within 14 days."
      - alert: WardReloadRefused
        expr: ward_reload_refused == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The gateway runs with other settings than its gateway.toml has."
      - alert: WardRoutesNotApplied
        expr: ward_route_errors > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Routes or services cannot be applied; `ward route list --state failed` says why."
      - alert: WardConnectOutOfBounds
        expr: |
          increase(ward_connects_out_of_bounds_total[10m]) > 0
          or (ward_connects_out_of_bounds_total > 0
            unless last_over_time(ward_connects_out_of_bounds_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "A server's host name leads outside the bounds of the core gateway."
      - alert: WardDatagramsDropped
        expr: |
          increase(ward_datagrams_dropped_total[10m]) > 0
          or (ward_datagrams_dropped_total > 0
            unless last_over_time(ward_datagrams_dropped_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "The gateway drops UDP datagrams; its log names the devices."
      - alert: WardFlowPoliciesUnreadable
        expr: ward_flow_policies_unreadable == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The gateway is too old for a policy. Update it."
      - alert: WardGatewayCannotReport
        expr: time() - ward_report_last_answer_timestamp_seconds > 600
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The collector has stored no report of this gateway for ten minutes."
      - alert: WardEventLogFailing
        expr: ward_event_log_failing > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The gateway cannot write its event log."

  - name: ward-archive
    rules:
      - alert: WardArchiveStalled
        expr: ward_archive_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The archive's disk is full, failing or hanging."
      - alert: WardArchiveBlocksFlows
        expr: ward_archive_blocked_flows > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Connections wait for the archive; `ward gateway status` says why."
      - alert: WardArchiveGap
        expr: |
          increase(ward_archive_gaps_total[10m]) > 0
          or (ward_archive_gaps_total > 0
            unless last_over_time(ward_archive_gaps_total[1h] offset 10m))
          or ignoring (cause) ward_archive_recent_gap == 1
        labels: {severity: warning}
        annotations:
          summary: "Something was forwarded and not archived; `ward archive gaps` lists it."
      - alert: WardArchiveNearlyFull
        expr: ward_archive_capacity_used >= 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The archive, or a device in it, has used 90 % of its capacity."
      - alert: WardArchiveRetentionFailing
        expr: ward_archive_retention_failing > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Expired segments cannot be deleted, or a segment is damaged; the log has the reason."
      - alert: WardArchiveUploadFailing
        expr: ward_archive_store_failing > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Uploads to the S3 store or share fail; the log has the reason."
      - alert: WardArchiveSegmentsLost
        expr: ward_archive_store_lost_segments > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Segments have vanished from the S3 store, which had their only copy."
      - alert: WardArchiveUploadOverdue
        expr: ward_archive_store_oldest_waiting_seconds > 3 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A segment has waited three hours for its upload."
      - alert: WardArchiveLedgerDiverged
        expr: ward_archive_ledger_diverged > 0
        labels: {severity: critical}
        annotations:
          summary: "The archive's ledger does not match the cluster's anchor. Run `ward archive verify`."
      - alert: WardArchiveNotAnchored
        expr: ward_archive_unanchored_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The archive's ledger has not been reported to the cluster for an hour."
      - alert: WardArchiveSegmentsNotInLedger
        expr: ward_archive_unledgered_segments > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A closed segment is not in the ledger; the log names it."
      - alert: WardArchiveSegmentsUnsigned
        expr: ward_archive_unsigned_segments > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Closed segments are not signed."

  - name: ward-collector
    rules:
      - alert: WardCollectorNotReady
        expr: ward_collector_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The collector is not ready; its /ready says why."
      - alert: WardCollectorWriteFailed
        expr: |
          increase(ward_collector_write_failures_total[10m]) > 0
          or (ward_collector_write_failures_total > 0
            unless last_over_time(ward_collector_write_failures_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "Reports are not stored. They wait in the gateways' event logs."
      - alert: WardDevicesSilent
        expr: ward_collector_devices_silent > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Devices that always sent have stopped: `ward collector events --kind silent`."
      - alert: WardGatewaysNotReporting
        expr: ward_collector_gateways_not_reporting > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The device list is not current; `ward collector status` names the gateway."
      - alert: WardCollectorBacklogGrowing
        expr: |
          ward_collector_backlog_records > 1000
          and deriv(ward_collector_backlog_records[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Gateways record events faster than the collector stores them."
      - alert: WardEventsLost
        expr: |
          increase(ward_collector_records_total{outcome="lost"}[10m]) > 0
          or (ward_collector_records_total{outcome="lost"} > 0
            unless last_over_time(ward_collector_records_total{outcome="lost"}[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "Events of a gateway will never arrive; `ward collector status` names it."
      - alert: WardEventsIgnored
        expr: |
          increase(ward_collector_records_total{outcome="ignored"}[10m]) > 0
          or (ward_collector_records_total{outcome="ignored"} > 0
            unless last_over_time(ward_collector_records_total{outcome="ignored"}[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "A gateway reports about devices that it does not serve. Look at its routes."
      - alert: WardCollectorStoreNearlyFull
        expr: ward_collector_store_bytes / ward_collector_store_capacity_bytes >= 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The collector's store has used 80 % of its capacity."
      - alert: WardCollectorDeletedEarly
        expr: |
          increase(ward_collector_early_deletions_total[10m]) > 0
          or (ward_collector_early_deletions_total > 0
            unless last_over_time(ward_collector_early_deletions_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "The collector deleted records before their retention ended: its store or disk is full."
      - alert: WardCollectorRefusedRequests
        expr: |
          increase(ward_collector_requests_refused_total[10m]) > 0
          or (ward_collector_requests_refused_total > 0
            unless last_over_time(ward_collector_requests_refused_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "Callers of the collector are not permitted, or it cannot reach the KMS."
      - alert: WardCollectorRefusedConnections
        expr: |
          increase(ward_collector_connections_refused_total[10m]) > 0
          or (ward_collector_connections_refused_total > 0
            unless last_over_time(ward_collector_connections_refused_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "The collector refuses connections; its log has the reason."

  - name: ward-findings
    rules:
      - alert: WardKnownExploitedFinding
        expr: ward_collector_findings_open{worst="KEV"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Devices have a known exploited vulnerability without a decision: `ward finding list`."
      - alert: WardLifeSupportCutOff
        # The second part comes from the nodes, and needs no collector. The third has the devices that are life
        # support only by their class.
        expr: >-
          ward_collector_devices_cut_off > 0
          or ward_routes_not_delivering{criticality="life-support"} > 0
          or ward_collector_routes_not_delivering > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ if ne $labels.__name__ "ward_collector_devices_cut_off" -}}
            A route of life support fails or is quiet: `ward cluster status` names it.
            {{- else -}}
            Firewalls filter a device that may be life support: `ward finding list --rule cut-off`.
            {{- end }}
      - alert: WardCutOffUnknown
        # Only NaN differs from itself.
        expr: ward_collector_devices_cut_off != ward_collector_devices_cut_off
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Whether firewalls filter life support is not known; `ward finding list` says why."
      - alert: WardHighAlarm
        expr: |
          increase(ward_collector_alarms_total{severity="high"}[10m]) > 0
          or (ward_collector_alarms_total{severity="high"} > 0
            unless last_over_time(ward_collector_alarms_total{severity="high"}[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "A device behaves like an intruder: `ward collector events --kind alarm`."
      - alert: WardAcceptancesEnding
        expr: ward_collector_acceptances_ending > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Acceptances of findings end soon: `ward finding list --ending 14d`."
      - alert: WardFindingsNotEvaluated
        expr: time() - ward_collector_findings_evaluated_timestamp_seconds > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Findings are out of date; the collector's log has the reason."
      - alert: WardFeedFailing
        expr: ward_collector_feeds_failing > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A feed of advisories fails; `ward advisory feeds` has the error."
      - alert: WardFeedTooOld
        expr: ward_collector_feed_age_seconds > 2 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A feed of advisories has not been read for two days."
      - alert: WardKevCatalogTooOld
        expr: ward_collector_kev_age_seconds > 30 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The catalog of known exploited vulnerabilities is older than 30 days."

  # alertmanager.yml sends the alerts with the label "escalation" to a second address.
  - name: ward-cases
    rules:
      - alert: WardAlarmWithoutCase
        expr: ward_collector_alarms_without_case > 0
        labels: {severity: critical}
        annotations:
          summary: 'Alarm {{ $labels.finding }} ({{ $labels.rule }}) is in no case.'
          description: |-
            Read it: ward finding show {{ $labels.finding }}
            Open a case: ward case open '{{ $labels.rule }}' --finding {{ $labels.finding }}
            If it is harmless: ward finding accept {{ $labels.finding }} --until 30d --reason TEXT
      - alert: WardAlarmWithoutCaseEscalated
        expr: ward_collector_alarms_without_case > 0
        for: 15m
        labels: {severity: critical, escalation: "true"}
        annotations:
          summary: 'Alarm {{ $labels.finding }} ({{ $labels.rule }}) is still in no case.'
          description: |-
            Read it: ward finding show {{ $labels.finding }}
            Open a case: ward case open '{{ $labels.rule }}' --finding {{ $labels.finding }}
            If it is harmless: ward finding accept {{ $labels.finding }} --until 30d --reason TEXT
      - alert: WardCaseWithoutLead
        expr: ward_collector_case_without_lead > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ if eq $labels.drill "true" }}DRILL: {{ end }}Case {{ $labels.case }} has no lead.'
          description: |-
            Take the lead: ward case take {{ $labels.case }} lead
            Read it: ward case show {{ $labels.case }}
      - alert: WardCaseWithoutLeadEscalated
        expr: ward_collector_case_without_lead > 0
        for: 15m
        labels: {severity: critical, escalation: "true"}
        annotations:
          summary: '{{ if eq $labels.drill "true" }}DRILL: {{ end }}Case {{ $labels.case }} still has no lead.'
          description: |-
            Take the lead: ward case take {{ $labels.case }} lead
            Read it: ward case show {{ $labels.case }}
      - alert: WardCaseDeadlineSoon
        expr: ward_collector_case_deadline_timestamp_seconds >= time() < time() + 6 * 3600
        labels: {severity: warning}
        annotations:
          summary: '{{ if eq $labels.drill "true" }}DRILL: {{ end }}{{ $labels.step }} of case {{ $labels.case }} is due within 6 hours.'
          description: |-
            Due: {{ $value | humanizeTimestamp }}
            When it is done: ward case done {{ $labels.case }} {{ $labels.step }} ANSWER
            If it does not apply: ward case skip {{ $labels.case }} {{ $labels.step }} --reason TEXT
      - alert: WardCaseDeadlineOverdue
        expr: ward_collector_case_deadline_timestamp_seconds < time()
        labels: {severity: critical}
        annotations:
          summary: '{{ if eq $labels.drill "true" }}DRILL: {{ end }}{{ $labels.step }} of case {{ $labels.case }} is overdue.'
          description: |-
            Due: {{ $value | humanizeTimestamp }}
            When it is done: ward case done {{ $labels.case }} {{ $labels.step }} ANSWER
            If it does not apply: ward case skip {{ $labels.case }} {{ $labels.step }} --reason TEXT
      - alert: WardCaseFollowUpOverdue
        expr: ward_collector_case_follow_up_timestamp_seconds < time()
        labels: {severity: warning}
        annotations:
          summary: '{{ if eq $labels.drill "true" }}DRILL: {{ end }}{{ $labels.step }} of case {{ $labels.case }} is overdue.'
          description: |-
            Due: {{ $value | humanizeTimestamp }}
            Read it: ward case show {{ $labels.case }}
            When it is done: ward case done {{ $labels.case }} {{ $labels.step }} ANSWER
      - alert: WardCasesNotReadable
        expr: |
          ward_collector_ready unless (ward_collector_cases_readable == 1
            and time() - ward_collector_cases_read_timestamp_seconds < 600)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The collector cannot read cases, so their alerts may be missing.'
          description: |-
            The reason is in the collector's log.
            After an upgrade: ward collector register HOST:PORT, with any --id and --audit it had
            Until then, watch the cases yourself: ward case list

  - name: ward-siem
    rules:
      - alert: WardSiemFailing
        expr: ward_collector_siem_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.destination }} does not get its records; `ward collector status` has the error."
      - alert: WardSiemBacklogGrowing
        expr: |
          ward_collector_siem_backlog_records > 1000
          and deriv(ward_collector_siem_backlog_records[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.destination }} takes records more slowly than they arrive."
      - alert: WardSiemRecordsMissing
        expr: |
          increase(ward_collector_siem_missing_total[10m]) > 0
          or (ward_collector_siem_missing_total > 0
            unless last_over_time(ward_collector_siem_missing_total[1h] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: "Records were deleted before they were sent to {{ $labels.destination }}."
