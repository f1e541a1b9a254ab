---
- name: Write the units for the backup
  ansible.builtin.template:
    src: ward-collector-backup.{{ item }}.j2
    dest: /etc/systemd/system/ward-collector-backup.{{ item }}
    mode: "0644"
  loop: [service, timer]
  register: ward_units

- name: Start Debian's node exporter, which shows Prometheus the time of the last backup
  ansible.builtin.systemd_service:
    name: prometheus-node-exporter
    enabled: true
    state: started
  register: ward_exporter
  when: ward_is_scraped and 'node_exporter' not in ward_found.programs

- name: Note that only Ward needs the exporter
  ansible.builtin.include_tasks: mark.yml
  vars: {ward_mark: prometheus-node-exporter.own}
  when: ward_exporter is changed or 'prometheus-node-exporter' in ward_plan.packages

- name: Write a backup now, and then daily
  ansible.builtin.shell: |
    set -e
    systemctl daemon-reload
    if ! systemctl start ward-collector-backup.service; then
        journalctl --unit ward-collector-backup --lines 10 --output cat >&2
        exit 1
    fi
    systemctl enable --now ward-collector-backup.timer
  changed_when: true
  when: not ward_found.has_backup_timer or ward_found.has_backup_failed or ward_units is changed
