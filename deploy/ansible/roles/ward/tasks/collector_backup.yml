---
- name: Write the units for the backup
  ansible.builtin.template:
    src: ward-collector-backup.{{ item }}.j2
    dest: /etc/systemd/system/ward-collector-backup.{{ item }}
    mode: "0644"
  loop: [service, timer]
  register: ward_units

- name: Write a backup now, and then daily
  ansible.builtin.shell: |
    set -e
    systemctl daemon-reload
    systemctl start ward-collector-backup.service
    systemctl enable --now ward-collector-backup.timer
  changed_when: true
  when: not ward_found.has_backup_timer or ward_units is changed
