---
# docs/reference/playbook.md explains these.
ward_release: "{{ playbook_dir }}/.."
ward_uid: 921
ward_wait_seconds: 180
ward_approval_minutes: 60
ward_tolerated_faults: []

ward_archive_keep_days:
ward_archive_dir:
ward_archive_copy: false
ward_backup_share:
ward_backup_mount: /mnt/ward-backups
ward_server_networks: []
ward_ports: []

ward_group:
ward_floating:
ward_floating_mac: true
ward_device_port:
ward_console_options:
ward_files: []
ward_kmip: false
ward_kmip_names: []

ward_node_settings: {}
ward_gateway_settings: {}
ward_collector_settings: {}

ward_operator_host: "{{ ward_site.operator_host }}"
ward_operator_user: ward
ward_operator_options: --data-dir /var/lib/ward/node/operator

ward_mail:
ward_mail_password:
ward_mail_watcher:
ward_prometheus_config: /etc/prometheus/prometheus.yml
ward_textfile_dir: /var/lib/prometheus/node-exporter
ward_support_file: "{{ inventory_dir }}/ward-support.txt"
ward_support_since: -24h

# Decisions for one run, given with -e.
ward_new_cluster: false
ward_replace: ""
ward_confirm: false
ward_restart_alone: false
ward_test_mail: false
ward_shares_file:
ward_from_generation:
ward_allow_older: false
ward_remove_despite: ""
