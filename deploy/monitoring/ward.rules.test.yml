# Tests of the alert rules: promtool test rules ward.rules.test.yml
rule_files: [ward.rules.yml]
evaluation_interval: 1m
tests:
  # Each alert fires for the instance "bad", and none for "good".
  - interval: 1m
    input_series:
      - {series: 'up{job="ward-node",instance="good"}', values: 1+0x120}
      - {series: 'up{job="ward-node",instance="bad"}', values: 0+0x120}
      - {series: 'ward_disk_low{instance="good"}', values: 0+0x120}
      - {series: 'ward_disk_low{instance="bad"}', values: 1+0x120}
      - {series: 'ward_disk_full{instance="good"}', values: 0+0x120}
      - {series: 'ward_disk_full{instance="bad"}', values: 1+0x120}
      - {series: 'ward_disk_free_bytes{instance="good"}', values: 0+0x120}
      - {series: 'ward_disk_free_bytes{instance="bad"}', values: NaN+0x120}
      - {series: 'ward_cluster_failure_tolerance{instance="good"}', values: 0+0x120}
      - {series: 'ward_cluster_failure_tolerance{instance="bad"}', values: 0+0x120}
      - {series: 'ward_cluster_voters{instance="good"}', values: 1+0x120}
      - {series: 'ward_cluster_voters{instance="bad"}', values: 3+0x120}
      - {series: 'ward_cluster_healthy{instance="good"}', values: 1+0x120}
      - {series: 'ward_cluster_healthy{instance="bad"}', values: 0+0x120}
      - {series: 'ward_gateway_healthy{instance="good"}', values: 1+0x120}
      - {series: 'ward_gateway_healthy{instance="bad"}', values: 0+0x120}
      - {series: 'ward_devices_without_gateway{instance="good"}', values: 0+0x120}
      - {series: 'ward_devices_without_gateway{instance="bad"}', values: 1+0x120}
      - {series: 'ward_routes_not_delivering{criticality="other",instance="good"}', values: 0+0x120}
      - {series: 'ward_routes_not_delivering{criticality="other",instance="bad"}', values: 1+0x120}
      - {series: 'ward_spare_faults{instance="good"}', values: 0+0x120}
      - {series: 'ward_spare_faults{instance="bad"}', values: 1+0x120}
      - {series: 'ward_delivery_unreported_gateways{instance="good"}', values: 0+0x120}
      - {series: 'ward_delivery_unreported_gateways{instance="bad"}', values: 1+0x120}
      - {series: 'ward_gateway_hosts{instance="good"}', values: 1+0x120}
      - {series: 'ward_gateway_hosts{instance="bad"}', values: 2+0x120}
      - {series: 'ward_seals_healthy{instance="good"}', values: 1+0x120}
      - {series: 'ward_seals_healthy{instance="bad"}', values: 0+0x120}
      - {series: 'ward_generation_healthy{instance="good"}', values: 1+0x120}
      - {series: 'ward_generation_healthy{instance="bad"}', values: 0+0x120}
      - {series: 'ward_audit_available{instance="good"}', values: 1+0x120}
      - {series: 'ward_audit_available{instance="bad"}', values: 0+0x120}
      - {series: 'ward_audit_unanchored_lines{instance="good"}', values: 5+0x120}
      - {series: 'ward_audit_unanchored_lines{instance="bad"}', values: 5+0x120}
      - {series: 'ward_audit_anchored_age_seconds{instance="good"}', values: 3+0x120}
      - {series: 'ward_audit_anchored_age_seconds{instance="bad"}', values: 0+60x120}
      - {series: 'ward_key_rotations_overdue{instance="good"}', values: 0+0x120}
      - {series: 'ward_key_rotations_overdue{instance="bad"}', values: 2+0x120}
      - {series: 'ward_key_rotations_total{outcome="failed",instance="good"}', values: 3+0x120}
      - {series: 'ward_key_rotations_total{outcome="failed",instance="bad"}', values: 0+1x120}
      - {series: 'ward_quota_refused_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_quota_refused_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_policies_unreadable{instance="good"}', values: 0+0x120}
      - {series: 'ward_policies_unreadable{instance="bad"}', values: 1+0x120}
      - {series: 'ward_sealed{instance="good"}', values: 0+0x120}
      - {series: 'ward_sealed{instance="bad"}', values: 1+0x120}
      - {series: 'ward_backup_verified_age_seconds{instance="good"}', values: 90000+0x120}
      - {series: 'ward_backup_verified_age_seconds{instance="bad"}', values: 95000+0x120}
      - {series: 'ward_backup_unsaved_changes{instance="good"}', values: 0+0x120}
      - {series: 'ward_backup_unsaved_changes{instance="bad"}', values: 1+0x120}
      - {series: 'ward_deletions_postponed{instance="good"}', values: 0+0x120}
      - {series: 'ward_deletions_postponed{instance="bad"}', values: 1+0x120}
      - {series: 'ward_kmip_failing{instance="good"}', values: 0+0x120}
      - {series: 'ward_kmip_failing{instance="bad"}', values: 1+0x120}
      - {series: 'ward_backup_nodes_unable{instance="good"}', values: 0+0x120}
      - {series: 'ward_backup_nodes_unable{instance="bad"}', values: 1+0x120}
      - {series: 'ward_backup_failing{instance="good"}', values: 0+0x120}
      - {series: 'ward_backup_failing{instance="bad"}', values: 1+0x120}
      - {series: 'ward_backup_audit_failures_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_backup_audit_failures_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_cluster_generation{instance="good"}', values: 1+0x60}
      - {series: 'ward_cluster_generation{instance="bad"}', values: _x60 2+0x60}
      - {series: 'ward_ready{instance="good"}', values: 1+0x120}
      - {series: 'ward_ready{instance="bad"}', values: 0+0x120}
      - {series: 'ward_firewall_gaps_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_firewall_gaps_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_devices_with_fault{instance="good"}', values: 0+0x120}
      - {series: 'ward_devices_with_fault{instance="bad"}', values: 1+0x120}
      - {series: 'ward_core_up{instance="good"}', values: 1+0x120}
      - {series: 'ward_core_up{instance="bad"}', values: 0+0x120}
      - {series: 'ward_lease_seconds{instance="good"}', values: 5+0x120}
      - {series: 'ward_lease_seconds{instance="bad"}', values: 0+0x120}
      - {series: 'ward_offline_time_left_seconds{instance="good"}', values: 600+0x120}
      - {series: 'ward_offline_time_left_seconds{instance="bad"}', values: 600+0x120}
      - {series: 'ward_flows_refused_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_flows_refused_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_plain_flows{instance="good"}', values: 0+0x120}
      - {series: 'ward_plain_flows{instance="bad"}', values: 1+0x120}
      - {series: 'ward_certificate_expires_seconds{instance="good"}', values: 30000+0x120}
      - {series: 'ward_certificate_expires_seconds{instance="bad"}', values: 25000+0x120}
      - {series: 'ward_tls_profile_certificate_expires_seconds{instance="good"}', values: 1300000+0x120}
      - {series: 'ward_tls_profile_certificate_expires_seconds{instance="bad"}', values: 1200000+0x120}
      - {series: 'ward_reload_refused{instance="good"}', values: 0+0x120}
      - {series: 'ward_reload_refused{instance="bad"}', values: 1+0x120}
      - {series: 'ward_route_errors{instance="good"}', values: 0+0x120}
      - {series: 'ward_route_errors{instance="bad"}', values: 1+0x120}
      - {series: 'ward_connects_out_of_bounds_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_connects_out_of_bounds_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_datagrams_dropped_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_datagrams_dropped_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_flow_policies_unreadable{instance="good"}', values: 0+0x120}
      - {series: 'ward_flow_policies_unreadable{instance="bad"}', values: 1+0x120}
      - {series: 'ward_report_last_answer_timestamp_seconds{instance="good"}', values: 0+60x120}
      - {series: 'ward_report_last_answer_timestamp_seconds{instance="bad"}', values: 60+0x120}
      - {series: 'ward_event_log_failing{instance="good"}', values: 0+0x120}
      - {series: 'ward_event_log_failing{instance="bad"}', values: 1+0x120}
      - {series: 'ward_archive_stalled{instance="good"}', values: 0+0x120}
      - {series: 'ward_archive_stalled{instance="bad"}', values: 1+0x120}
      - {series: 'ward_archive_blocked_flows{instance="good"}', values: 0+0x120}
      - {series: 'ward_archive_blocked_flows{instance="bad"}', values: 1+0x120}
      - {series: 'ward_archive_gaps_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_archive_gaps_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_archive_capacity_used{instance="good"}', values: 0.89+0x120}
      - {series: 'ward_archive_capacity_used{instance="bad"}', values: 0.9+0x120}
      - {series: 'ward_archive_retention_failing{instance="good"}', values: 0+0x120}
      - {series: 'ward_archive_retention_failing{instance="bad"}', values: 1+0x120}
      - {series: 'ward_archive_store_lost_segments{instance="good"}', values: 0+0x120}
      - {series: 'ward_archive_store_lost_segments{instance="bad"}', values: 1+0x120}
      - {series: 'ward_archive_store_failing{instance="good"}', values: 0+0x120}
      - {series: 'ward_archive_store_failing{instance="bad"}', values: 1+0x120}
      - {series: 'ward_archive_store_oldest_waiting_seconds{instance="good"}', values: 10000+0x120}
      - {series: 'ward_archive_store_oldest_waiting_seconds{instance="bad"}', values: 11000+0x120}
      - {series: 'ward_archive_ledger_diverged{instance="good"}', values: 0+0x120}
      - {series: 'ward_archive_ledger_diverged{instance="bad"}', values: 1+0x120}
      - {series: 'ward_archive_unanchored_seconds{instance="good"}', values: 3000+0x120}
      - {series: 'ward_archive_unanchored_seconds{instance="bad"}', values: 4000+0x120}
      - {series: 'ward_archive_unledgered_segments{instance="good"}', values: 0+0x120}
      - {series: 'ward_archive_unledgered_segments{instance="bad"}', values: 1+0x120}
      - {series: 'ward_archive_unsigned_segments{instance="good"}', values: 1+0x120}
      - {series: 'ward_archive_unsigned_segments{instance="bad"}', values: 2+0x120}
      - {series: 'ward_collector_ready{instance="good"}', values: 1+0x120}
      - {series: 'ward_collector_ready{instance="bad"}', values: 0+0x120}
      - {series: 'ward_collector_write_failures_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_collector_write_failures_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_collector_devices_silent{instance="good"}', values: 0+0x120}
      - {series: 'ward_collector_devices_silent{instance="bad"}', values: 1+0x120}
      - {series: 'ward_collector_gateways_not_reporting{instance="good"}', values: 0+0x120}
      - {series: 'ward_collector_gateways_not_reporting{instance="bad"}', values: 1+0x120}
      - {series: 'ward_collector_backlog_records{instance="good"}', values: 20000-100x120}
      - {series: 'ward_collector_backlog_records{instance="bad"}', values: 0+100x120}
      - {series: 'ward_collector_records_total{outcome="lost",instance="good"}', values: 3+0x120}
      - {series: 'ward_collector_records_total{outcome="lost",instance="bad"}', values: 0+1x120}
      - {series: 'ward_collector_records_total{outcome="ignored",instance="good"}', values: 3+0x120}
      - {series: 'ward_collector_records_total{outcome="ignored",instance="bad"}', values: 0+1x120}
      - {series: 'ward_collector_store_bytes{instance="good"}', values: 79+0x120}
      - {series: 'ward_collector_store_bytes{instance="bad"}', values: 80+0x120}
      - {series: 'ward_collector_store_capacity_bytes{instance="good"}', values: 100+0x120}
      - {series: 'ward_collector_store_capacity_bytes{instance="bad"}', values: 100+0x120}
      - {series: 'ward_collector_early_deletions_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_collector_early_deletions_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_collector_requests_refused_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_collector_requests_refused_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_collector_connections_refused_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_collector_connections_refused_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_collector_findings_open{worst="KEV",instance="good"}', values: 0+0x120}
      - {series: 'ward_collector_findings_open{worst="KEV",instance="bad"}', values: 1+0x120}
      - {series: 'ward_collector_devices_cut_off{instance="good"}', values: 0+0x120}
      - {series: 'ward_collector_devices_cut_off{instance="bad"}', values: 1+0x120}
      - {series: 'ward_collector_alarms_total{severity="high",instance="good"}', values: 3+0x120}
      - {series: 'ward_collector_alarms_total{severity="low",instance="good"}', values: 0+1x120}
      - {series: 'ward_collector_alarms_total{severity="high",instance="bad"}', values: 0+1x120}
      - {series: 'ward_collector_acceptances_ending{instance="good"}', values: 0+0x120}
      - {series: 'ward_collector_acceptances_ending{instance="bad"}', values: 1+0x120}
      - {series: 'ward_collector_findings_evaluated_timestamp_seconds{instance="good"}', values: 0+60x120}
      - {series: 'ward_collector_findings_evaluated_timestamp_seconds{instance="bad"}', values: 60+0x120}
      - {series: 'ward_collector_feeds_failing{instance="good"}', values: 0+0x120}
      - {series: 'ward_collector_feeds_failing{instance="bad"}', values: 1+0x120}
      - {series: 'ward_collector_feed_age_seconds{instance="good"}', values: 170000+0x120}
      - {series: 'ward_collector_feed_age_seconds{instance="bad"}', values: 180000+0x120}
      - {series: 'ward_collector_kev_age_seconds{instance="good"}', values: 2500000+0x120}
      - {series: 'ward_collector_kev_age_seconds{instance="bad"}', values: 2600000+0x120}
      - {series: 'ward_collector_siem_failing{instance="good"}', values: 0+0x120}
      - {series: 'ward_collector_siem_failing{instance="bad"}', values: 1+0x120}
      - {series: 'ward_collector_siem_backlog_records{instance="good"}', values: 20000-100x120}
      - {series: 'ward_collector_siem_backlog_records{instance="bad"}', values: 0+100x120}
      - {series: 'ward_collector_siem_missing_total{instance="good"}', values: 3+0x120}
      - {series: 'ward_collector_siem_missing_total{instance="bad"}', values: 0+1x120}
      - {series: 'ward_collector_alarms_without_case{instance="bad"}', values: 2+0x120}
      - {series: 'ward_collector_case_without_lead{instance="bad"}', values: 1+0x120}
      - {series: 'ward_collector_case_deadline_timestamp_seconds{instance="good"}', values: 90000+0x120}
      - {series: 'ward_collector_case_deadline_timestamp_seconds{step="soon",instance="bad"}', values: 9000+0x120}
      - {series: 'ward_collector_case_deadline_timestamp_seconds{step="late",instance="bad"}', values: 60+0x120}
      - {series: 'ward_collector_case_follow_up_timestamp_seconds{instance="good"}', values: 9000+0x120}
      - {series: 'ward_collector_case_follow_up_timestamp_seconds{instance="bad"}', values: 60+0x120}
      - {series: 'ward_collector_cases_readable{instance="good"}', values: 1+0x120}
      - {series: 'ward_collector_cases_readable{instance="bad"}', values: 0+0x120}
      - {series: 'ward_collector_cases_read_timestamp_seconds{instance="good"}', values: 0+60x120}
      - {series: 'ward_collector_cases_read_timestamp_seconds{instance="bad"}', values: 0+60x120}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="WardProcessDown",instance="bad"}', value: 1}
          - {labels: '{alertname="WardDiskLow",instance="bad"}', value: 1}
          - {labels: '{alertname="WardDiskFull",instance="bad"}', value: 1}
          - {labels: '{alertname="WardDiskNotMeasured",instance="bad"}', value: 1}
          - {labels: '{alertname="WardClusterToleratesNoFailure",instance="bad"}', value: 1}
          - {labels: '{alertname="WardClusterUnhealthy",instance="bad"}', value: 1}
          - {labels: '{alertname="WardGatewayUnhealthy",instance="bad"}', value: 1}
          - {labels: '{alertname="WardDevicesWithoutGateway",instance="bad"}', value: 1}
          - {labels: '{alertname="WardRoutesNotDelivering",instance="bad"}', value: 1}
          - {labels: '{alertname="WardSpareNotWorking",instance="bad"}', value: 1}
          - {labels: '{alertname="WardDeliveryUnknown",instance="bad"}', value: 1}
          - {labels: '{alertname="WardGatewayCloned",instance="bad"}', value: 1}
          - {labels: '{alertname="WardSealDoesNotOpen",instance="bad"}', value: 1}
          - {labels: '{alertname="WardFormerClusterRuns",instance="bad"}', value: 1}
          - {labels: '{alertname="WardAuditUnavailable",instance="bad"}', value: 1}
          - {labels: '{alertname="WardAuditNotAnchored",instance="bad"}', value: 1}
          - {labels: '{alertname="WardKeyRotationsOverdue",instance="bad"}', value: 1}
          - {labels: '{alertname="WardKeyRotationFailed",instance="bad"}', value: 1}
          - {labels: '{alertname="WardQuotaExceeded",instance="bad"}', value: 1}
          - {labels: '{alertname="WardPolicyUnreadable",instance="bad"}', value: 1}
          - {labels: '{alertname="WardSealed",instance="bad"}', value: 1}
          - {labels: '{alertname="WardBackupTooOld",instance="bad"}', value: 1}
          - {labels: '{alertname="WardChangesNotBackedUp",instance="bad"}', value: 1}
          - {labels: '{alertname="WardBackupFailing",instance="bad"}', value: 1}
          - {labels: '{alertname="WardNodeCannotBackUp",instance="bad"}', value: 1}
          - {labels: '{alertname="WardDeletionPostponed",instance="bad"}', value: 1}
          - {labels: '{alertname="WardKmipFailing",instance="bad"}', value: 1}
          - {labels: '{alertname="WardAuditBackupFailed",instance="bad"}', value: 1}
          - {labels: '{alertname="WardClusterRestored"}', value: 1}
          - {labels: '{alertname="WardGatewayNotReady",instance="bad"}', value: 1}
          - {labels: '{alertname="WardFirewallGap",instance="bad"}', value: 1}
          - {labels: '{alertname="WardDevicesWithFault",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCoreGatewayDown",instance="bad"}', value: 1}
          - {labels: '{alertname="WardLeaseExpired",instance="bad"}', value: 1}
          - {labels: '{alertname="WardOfflineTimeEnding",instance="bad"}', value: 1}
          - {labels: '{alertname="WardFlowsRefused",instance="bad"}', value: 1}
          - {labels: '{alertname="WardPlaintextFlows",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCertificateExpiring",instance="bad"}', value: 1}
          - {labels: '{alertname="WardTlsProfileCertificateExpiring",instance="bad"}', value: 1}
          - {labels: '{alertname="WardReloadRefused",instance="bad"}', value: 1}
          - {labels: '{alertname="WardRoutesNotApplied",instance="bad"}', value: 1}
          - {labels: '{alertname="WardConnectOutOfBounds",instance="bad"}', value: 1}
          - {labels: '{alertname="WardDatagramsDropped",instance="bad"}', value: 1}
          - {labels: '{alertname="WardFlowPoliciesUnreadable",instance="bad"}', value: 1}
          - {labels: '{alertname="WardGatewayCannotReport",instance="bad"}', value: 1}
          - {labels: '{alertname="WardEventLogFailing",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveStalled",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveBlocksFlows",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveGap",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveNearlyFull",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveRetentionFailing",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveUploadFailing",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveSegmentsLost",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveUploadOverdue",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveLedgerDiverged",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveNotAnchored",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveSegmentsNotInLedger",instance="bad"}', value: 1}
          - {labels: '{alertname="WardArchiveSegmentsUnsigned",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCollectorNotReady",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCollectorWriteFailed",instance="bad"}', value: 1}
          - {labels: '{alertname="WardDevicesSilent",instance="bad"}', value: 1}
          - {labels: '{alertname="WardGatewaysNotReporting",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCollectorBacklogGrowing",instance="bad"}', value: 1}
          - {labels: '{alertname="WardEventsLost",instance="bad"}', value: 1}
          - {labels: '{alertname="WardEventsIgnored",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCollectorStoreNearlyFull",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCollectorDeletedEarly",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCollectorRefusedRequests",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCollectorRefusedConnections",instance="bad"}', value: 1}
          - {labels: '{alertname="WardKnownExploitedFinding",instance="bad"}', value: 1}
          - {labels: '{alertname="WardLifeSupportCutOff",instance="bad"}', value: 1}
          - {labels: '{alertname="WardHighAlarm",instance="bad"}', value: 1}
          - {labels: '{alertname="WardAcceptancesEnding",instance="bad"}', value: 1}
          - {labels: '{alertname="WardFindingsNotEvaluated",instance="bad"}', value: 1}
          - {labels: '{alertname="WardFeedFailing",instance="bad"}', value: 1}
          - {labels: '{alertname="WardFeedTooOld",instance="bad"}', value: 1}
          - {labels: '{alertname="WardKevCatalogTooOld",instance="bad"}', value: 1}
          - {labels: '{alertname="WardAlarmWithoutCase",instance="bad"}', value: 1}
          - {labels: '{alertname="WardAlarmWithoutCaseEscalated",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCaseWithoutLead",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCaseWithoutLeadEscalated",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCaseDeadlineSoon",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCaseDeadlineOverdue",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCaseFollowUpOverdue",instance="bad"}', value: 1}
          - {labels: '{alertname="WardCasesNotReadable",instance="bad"}', value: 1}
          - {labels: '{alertname="WardSiemFailing",instance="bad"}', value: 1}
          - {labels: '{alertname="WardSiemBacklogGrowing",instance="bad"}', value: 1}
          - {labels: '{alertname="WardSiemRecordsMissing",instance="bad"}', value: 1}

  # The first increment of a counter fires; a counter that returns after failed scrapes does not.
  # A gap that no scrape has seen fires after the restart.
  - interval: 1m
    input_series:
      - {series: 'ward_firewall_gaps_total{instance="away"}', values: 1+0x10 stale _x13 2+0x10}
      - {series: 'ward_firewall_gaps_total{instance="returned"}', values: 1+0x10 stale _x13 1+0x10}
      - {series: 'ward_archive_gaps_total{instance="first"}', values: _x25 1+0x10}
      - {series: 'ward_archive_gaps_total{instance="returned"}', values: 1+0x10 stale _x13 1+0x10}
      - {series: 'ward_archive_recent_gap{instance="first"}', values: 0+0x24 1+0x9 0}
      - {series: 'ward_archive_recent_gap{instance="restarted"}', values: 0+0x10 stale _x13 1+0x9 0}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="WardFirewallGap",instance="away"}', value: 1}
          - {labels: '{alertname="WardArchiveGap",instance="first"}', value: 1}
          - {labels: '{alertname="WardArchiveGap",instance="restarted"}', value: 1}
      - expr: ALERTS
        eval_time: 36m
        exp_samples: []

  # The team is called at once, and the escalation only if nobody reacts. A collector whose readings
  # hang, or that is too old to read cases, is reported.
  - interval: 1m
    input_series:
      - {series: 'ward_collector_case_without_lead{instance="taken"}', values: 1+0x10 stale}
      - {series: 'ward_collector_case_without_lead{instance="ignored"}', values: 1+0x20}
      - {series: 'ward_collector_ready{instance="old"}', values: 1+0x20}
      - {series: 'ward_collector_ready{instance="hung"}', values: 1+0x20}
      - {series: 'ward_collector_cases_readable{instance="hung"}', values: 1+0x20}
      - {series: 'ward_collector_cases_read_timestamp_seconds{instance="hung"}', values: 0+0x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="WardCaseWithoutLead",instance="taken"}', value: 1}
          - {labels: '{alertname="WardCaseWithoutLead",instance="ignored"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="WardCaseWithoutLead",instance="ignored"}', value: 1}
          - {labels: '{alertname="WardCaseWithoutLeadEscalated",instance="ignored"}', value: 1}
          - {labels: '{alertname="WardCasesNotReadable",instance="old"}', value: 1}
          - {labels: '{alertname="WardCasesNotReadable",instance="hung"}', value: 1}

  # A floating address is on exactly one host.
  - interval: 1m
    input_series:
      - {series: 'ward_floating_address_present{address="10.20.0.4",instance="a"}', values: 1+0x5}
      - {series: 'ward_floating_address_present{address="10.20.0.4",instance="b"}', values: 0+0x5}
      - {series: 'ward_floating_address_present{address="10.21.0.4",instance="c"}', values: 0+0x5}
      - {series: 'ward_floating_address_present{address="10.21.0.4",instance="d"}', values: 0+0x5}
      - {series: 'ward_floating_address_present{address="10.22.0.4",instance="e"}', values: 1+0x5}
      - {series: 'ward_floating_address_present{address="10.22.0.4",instance="f"}', values: 1+0x5}
    promql_expr_test:
      - expr: count by (alertname, address) (ALERTS{alertname="WardFloatingAddress",alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="WardFloatingAddress",address="10.21.0.4"}', value: 1}
          - {labels: '{alertname="WardFloatingAddress",address="10.22.0.4"}', value: 1}

  # The number of devices that are cut off is not known.
  - interval: 1m
    input_series:
      - {series: 'ward_collector_devices_cut_off{instance="good"}', values: 0+0x10}
      - {series: 'ward_collector_devices_cut_off{instance="bad"}', values: NaN NaN NaN NaN NaN NaN NaN}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertname=~".*CutOff.*",alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="WardCutOffUnknown",instance="bad"}', value: 1}

  # Life support is cut off by a firewall or on its route, and each cause has its own advice.
  - interval: 1m
    input_series:
      - {series: 'ward_collector_devices_cut_off{criticality="unknown",instance="collector"}', values: 1+0x5}
      - {series: 'ward_collector_routes_not_delivering{criticality="life-support",instance="collector"}', values: 1+0x5}
      - {series: 'ward_routes_not_delivering{criticality="life-support",instance="bad"}', values: 1+0x5}
      - {series: 'ward_routes_not_delivering{criticality="life-support",instance="good"}', values: 0+0x5}
      - {series: 'ward_routes_not_delivering{criticality="other",instance="good"}', values: 1+0x5}
    alert_rule_test:
      - alertname: WardLifeSupportCutOff
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: collector, criticality: life-support}
            exp_annotations:
              summary: "A route of life support fails or is quiet: `ward cluster status` names it."
          - exp_labels: {severity: critical, instance: collector, criticality: unknown}
            exp_annotations:
              summary: "Firewalls filter a device that may be life support: `ward finding list --rule cut-off`."
          - exp_labels: {severity: critical, instance: bad, criticality: life-support}
            exp_annotations:
              summary: "A route of life support fails or is quiet: `ward cluster status` names it."

  # Two voters tolerate no failure.
  - interval: 1m
    input_series:
      - {series: 'ward_cluster_failure_tolerance{instance="two"}', values: 0+0x6}
      - {series: 'ward_cluster_voters{instance="two"}', values: 2+0x6}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing",instance!=""})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="WardClusterToleratesNoFailure",instance="two"}', value: 1}

  # An upgrade may take an hour.
  - interval: 1m
    input_series:
      - {series: 'ward_program_replaced{instance="good"}', values: 0+0x60 1+0x60}
      - {series: 'ward_program_replaced{instance="bad"}', values: 1+0x121}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing",instance!=""})
        eval_time: 121m
        exp_samples:
          - {labels: '{alertname="WardProgramReplaced",instance="bad"}', value: 1}

  # Only a recent backup of the collector prevents its alert.
  - interval: 1m
    input_series:
      - {series: 'up{job="ward",backup_of="collector",instance="good"}', values: 1+0x15}
      - {series: 'up{job="ward",backup_of="collector",instance="old"}', values: 1+0x15}
      - {series: 'up{job="ward",backup_of="collector",instance="ahead"}', values: 1+0x15}
      - {series: 'up{job="ward",backup_of="collector",instance="never"}', values: 1+0x15}
      - {series: 'up{job="ward",backup_of="collector",instance="down"}', values: 0+0x15}
      - {series: 'node_textfile_mtime_seconds{file="/a/ward-collector-backup.prom",instance="good"}', values: '-90000+0x15'}
      - {series: 'node_textfile_mtime_seconds{file="/a/ward-collector-backup.prom",instance="old"}', values: '-94000+0x15'}
      - {series: 'node_textfile_mtime_seconds{file="/a/ward-collector-backup.prom",instance="ahead"}', values: '200000+0x15'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing",instance!=""})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="WardCollectorBackupTooOld",instance="old"}', value: 1}
          - {labels: '{alertname="WardCollectorBackupTooOld",instance="ahead"}', value: 1}
          - {labels: '{alertname="WardCollectorBackupTooOld",instance="never"}', value: 1}
          - {labels: '{alertname="WardCollectorBackupTooOld",instance="down"}', value: 1}

  # A deadline's alert has its time and its commands.
  - interval: 1m
    input_series:
      - {series: 'ward_collector_case_deadline_timestamp_seconds{case="2027-003",drill="true",step="gdpr"}', values: 3600+0x5}
    alert_rule_test:
      - alertname: WardCaseDeadlineSoon
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, case: 2027-003, drill: "true", step: gdpr}
            exp_annotations:
              summary: "DRILL: gdpr of case 2027-003 is due within 6 hours."
              description: |-
                Due: 1970-01-01 01:00:00 +0000 UTC
                When it is done: ward case done 2027-003 gdpr ANSWER
                If it does not apply: ward case skip 2027-003 gdpr --reason TEXT
