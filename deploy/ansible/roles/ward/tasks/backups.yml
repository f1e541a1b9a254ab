---
# Saves to `ward_folder` of the share.
- name: Save a backup of the cluster
  when:
    - inventory_hostname == ward_site.member
    - ward_saves_cluster
  block:
    - name: Try to save the cluster as an administrator
      ansible.builtin.command: >-
        {{ ward_as_operator }} backup save --out
        {{ ward_backup_mount | quote }}/{{ ward_folder }}/kms-{{ now(true, '%Y%m%dT%H%M%SZ') }}.wbk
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
      when: ward_has_operator

    - name: Show why that has failed
      ansible.builtin.debug:
        msg: >-
          The scheduled backup in the folder `kms` is used instead, since
          NO backup was saved to the folder `{{ ward_folder }}` on {{ ward_operator_host }}:
          {{ ward_saved.stderr | default('') or ward_saved.msg
             | default('its first operator is gone, and ward_operator_options names no other.') }}
      when: ward_saved.rc | default(1) != 0

    - name: Instead require a scheduled backup with every change
      ansible.builtin.include_tasks: await_backup.yml
      vars:
        ward_ops: "{{ ward_site.member_ops }}"
        ward_advice: >-
          Repair the scheduled backups, or name an administrator with ward_operator_options.
      when: ward_saved.rc | default(1) != 0

- name: Save a backup of the collector
  ansible.builtin.command:
    cmd: >-
      {{ ward_as_service }} collector backup --config /var/lib/ward/collector/collector.toml --out
      {{ ward_backup_mount | quote }}/{{ ward_folder }}/collector-{{ now(true, '%Y%m%dT%H%M%SZ') }}.db
  changed_when: true
  when:
    - "'collector' in group_names and 'collector' in ward_found.enrolled"
    - ward_saves_collector
