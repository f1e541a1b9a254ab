---
ward_version: "{{ lookup('file', ward_release ~ '/VERSION') }}"
ward_as_service: runuser -u ward -- env --chdir=/ /usr/bin/ward --output json
ward_as_operator: ward --output json {{ ward_operator_options }}
# A node's own identity needs no person, and works after `ward harden`.
ward_cluster_status: "{{ ward_as_service }} --data-dir /var/lib/ward/node/tls cluster status"

ward_home: /var/lib/ward/{{ ward_service }}
ward_records: /var/lib/ward-playbook
ward_seal_file: /etc/ward/seal/root
ward_is_scraped: "{{ ward_site.hosts[inventory_hostname].metrics is truthy }}"
ward_writes_backups: "{{ 'nodes' in group_names or 'collector' in group_names }}"
ward_is_restore: "{{ ward_began_as_restore is defined }}"
ward_has_operator: >-
  {{ ward_site.has_first_operator or '/var/lib/ward/node/operator' not in ward_operator_options }}
ward_selected: "{{ query('inventory_hostnames', ansible_limit | default('all')) }}"
# The answers to the commands of tasks/approvals.yml that have needed no approval.
ward_granted: "{{ hostvars.localhost.ward_requested.granted | default({}) }}"

ward_asks_for_partners: >-
  {{ ward_service == 'gateway' and 'boxes' not in group_names and not ward_restart_alone | bool }}
ward_restart_problem: >-
  {{ ward_partners.stdout | default('') | ward_partner_problem(inventory_hostname, ward_site)
     if ward_asks_for_partners else '' }}

# What the filters need of the inventory.
ward_options:
  name: "{{ inventory_hostname }}"
  version: "{{ ward_version }}"
  uid: "{{ ward_uid | int }}"
  keep_days: "{{ ward_archive_keep_days }}"
  archive_dir: "{{ ward_archive_dir }}"
  archive_copy: "{{ ward_archive_copy }}"
  backup_share: "{{ ward_backup_share }}"
  backup_mount: "{{ ward_backup_mount }}"
  server_networks: "{{ ward_server_networks }}"
  ports: "{{ ward_ports }}"
  group: "{{ ward_group }}"
  floating: "{{ ward_floating }}"
  device_port: "{{ ward_device_port }}"
  console_options: "{{ ward_console_options }}"
  kmip: "{{ ward_kmip | bool }}"
  kmip_names: "{{ ward_kmip_names }}"
  node: "{{ ward_node_settings }}"
  gateway: "{{ ward_gateway_settings }}"
  collector: "{{ ward_collector_settings }}"
  replace: "{{ ward_replace.split(',') }}"
  is_restore: "{{ ward_is_restore }}"
