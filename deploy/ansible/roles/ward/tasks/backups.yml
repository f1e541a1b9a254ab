---
- name: Save a backup of the cluster
  when:
    - inventory_hostname == ward_site.member
    - ward_site.node_versions | difference(['', ward_version]) | length > 0
  block:
    - name: Try to save the cluster as an administrator
      ansible.builtin.command: >-
        {{ ward_as_operator }} backup save --out
        {{ ward_backup_mount | quote }}/upgrades/kms-{{ now(true, '%Y%m%dT%H%M%SZ') }}.wbk
      delegate_to: "{{ ward_operator_host }}"
      become: true
      become_user: "{{ ward_operator_user }}"
      register: ward_saved
      changed_when: ward_saved.rc | default(1) == 0
      # The first operator may be revoked, and an upgrade should need no person's key.
      failed_when: false
      ignore_unreachable: true
      # Otherwise Ansible ends the run even for an unreachable host that it ignores.
      any_errors_fatal: false

    - name: Show why that has failed
      ansible.builtin.debug:
        msg: >-
          NO backup was saved to the folder `upgrades` on {{ ward_operator_host }}:
          {{ ward_saved.stderr | default('') or ward_saved.msg | default('') }}
      when: ward_saved.rc | default(1) != 0

    - name: Instead require a scheduled backup with every change
      ansible.builtin.include_tasks: await_backup.yml
      vars:
        ward_ops: "{{ ward_plan.services.node.former_ops }}"
        ward_advice: >-
          Repair the scheduled backups, or name an administrator with ward_operator_options.
      when: ward_saved.rc | default(1) != 0

- name: Save a backup of the collector
  ansible.builtin.command:
    cmd: >-
      {{ ward_as_service }} collector backup --config /var/lib/ward/collector/collector.toml --out
      {{ ward_backup_mount | quote }}/upgrades/collector-{{ now(true, '%Y%m%dT%H%M%SZ') }}.db
  changed_when: true
  when:
    - "'collector' in group_names and 'collector' in ward_found.enrolled"
    - ward_found.version not in ['', ward_version]
