---
- name: Find the cluster
  ansible.builtin.set_fact:
    ward_site: "{{ hostvars | ward_site(groups, ward_selected, false) }}"
  run_once: true # noqa: run-once[task]

- name: Note what the host has
  ansible.builtin.set_fact:
    ward_found: "{{ ward_survey.stdout | from_json }}"

- name: Check and save, unless an interrupted run has done so
  when: not hostvars | ward_is_removal_decided(ward_site)
  block:
    - name: Ask the cluster for its routes, applications and KMIP objects
      ansible.builtin.command:
        cmd: python3 - {{ ward_as_operator }}
        stdin: "{{ lookup('file', 'users.py') }}"
      delegate_to: "{{ ward_operator_host }}"
      become: true
      become_user: "{{ ward_operator_user }}"
      register: ward_users
      changed_when: false
      check_mode: false
      failed_when: false
      run_once: true # noqa: run-once[task]
      when: ward_site.member is truthy

    - name: Stop while something may need Ward
      ansible.builtin.fail:
        msg: "{{ ward_problems | join('\n') }}"
      vars:
        ward_problems: >-
          {{ hostvars
             | ward_removal_problems(ward_site, ward_users.stdout | default(''), ward_remove_despite) }}
      run_once: true # noqa: run-once[task]
      when: ward_problems | length > 0

    - name: Stop without a node that could save the cluster
      ansible.builtin.fail:
        msg: Nothing was removed, since no node of this run can save a backup. Start the nodes.
      run_once: true # noqa: run-once[task]
      when: not ward_site.cluster

    - name: Save and verify the last backups
      when: not ansible_check_mode and ward_writes_backups
      block:
        - name: Create their folder
          ansible.builtin.shell: |
            set -e
            mountpoint {{ ward_backup_mount | quote }} >&2
            folder={{ ward_backup_mount | quote }}/removal
            runuser -u ward -- mkdir -p -m 700 "$folder" || install -d -o ward -g ward -m 700 "$folder"
          throttle: 1
          changed_when: true

        - name: Import backups.yml
          ansible.builtin.import_tasks: backups.yml
          vars:
            ward_folder: removal
            ward_saves_cluster: true
            ward_saves_collector: true

        - name: Open the cluster's backup with the seal that stays
          ansible.builtin.command: >-
            {{ ward_as_service }} --data-dir /var/lib/ward/node/tls backup verify
            {{ ward_backup_mount | quote }}/{{ 'removal' if ward_saved.rc | default(1) == 0 else 'kms' }}
            --config /var/lib/ward/node/node.toml
          changed_when: false
          when: inventory_hostname == ward_site.member

    - name: Note the decision
      ansible.builtin.include_tasks: mark.yml
      vars: {ward_mark: removal}
      when: not ansible_check_mode
