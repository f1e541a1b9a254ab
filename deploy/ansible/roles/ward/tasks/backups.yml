---
- name: Save a backup of the cluster
  when: inventory_hostname == ward_site.member
  block:
    - name: Save the cluster as an administrator
      ansible.builtin.command: >-
        {{ ward_as_operator }} backup save --out
        {{ ward_backup_mount | quote }}/upgrades/kms-{{ now(true, '%Y%m%dT%H%M%SZ') }}.wbk
      delegate_to: "{{ ward_operator_host }}"
      become: true
      become_user: "{{ ward_operator_user }}"
      register: ward_saved
      changed_when: ward_saved.rc == 0
      # The first operator may be revoked, and an upgrade should need no person's key.
      failed_when: false

    - name: Otherwise require a scheduled backup with every change
      ansible.builtin.command: "{{ ward_cluster_status }}"
      register: ward_status
      changed_when: false
      until: ward_status.stdout | ward_is_backed_up
      retries: "{{ ward_wait_seconds | int // 5 }}"
      delay: 5
      when: ward_saved.rc != 0
  rescue:
    - name: Stop without a backup
      ansible.builtin.fail:
        msg: >-
          No scheduled backup is known to be current, and `ward backup save` has failed. Repair the
          backups, or name an administrator with ward_operator_options.
          {{ ward_saved.stderr | default('') }}

- name: Save a backup of the collector
  ansible.builtin.command:
    cmd: >-
      {{ ward_as_service }} collector backup --config /var/lib/ward/collector/collector.toml --out
      {{ ward_backup_mount | quote }}/upgrades/collector-{{ now(true, '%Y%m%dT%H%M%SZ') }}.db
  changed_when: true
  when: "'collector' in group_names and 'collector' in ward_found.enrolled"
