---
- name: Bring the service to the state of the inventory
  when: not ansible_check_mode
  block:
    - name: Upgrade the package
      ansible.builtin.include_tasks: package.yml
      when: ward_found.version != ward_version

    - name: Create the folders of the files that the settings name
      ansible.builtin.command:
        cmd: install -d -o ward -g ward -m 700 {{ item | quote }}
        creates: "{{ item }}"
      loop: "{{ ward_files | map(attribute='dest') | map('dirname') | unique }}"

    - name: Copy those files
      ansible.builtin.copy:
        src: "{{ item.src }}"
        dest: "{{ item.dest }}"
        owner: ward
        group: ward
        mode: "0600"
      diff: false
      loop: "{{ ward_files }}"

    - name: Give a new collector the data of the former one
      ansible.builtin.include_tasks: collector_restore.yml
      when:
        - ward_service == 'collector' and 'collector' not in ward_found.enrolled
        - ward_site.has_collector_backups

    - name: Prepare the cluster for KMIP
      ansible.builtin.include_tasks: kmip.yml
      when: ward_service == 'kmip' and ward_plan.services.kmip.needs_setup

    - name: Give the service an identity
      ansible.builtin.include_tasks:
        file: "{{ 'node' if ward_service == 'node' else 'enroll' }}.yml"
      when: ward_service not in ward_found.enrolled

    - name: Reboot a new box, which creates its bridge
      ansible.builtin.reboot:
      when: ward_service == 'gateway' and 'boxes' in group_names and not ward_found.is_box_in_use

    - name: Look at the gateway's partners
      ansible.builtin.include_tasks: partners.yml
      when: ward_asks_for_partners

    - name: Apply settings and program, and wait until the service is healthy
      ansible.builtin.command:
        cmd: python3 - {{ ward_service }}
        stdin: |
          {{ lookup('file', 'apply.py') }}
          main({{ ward_request | to_json | to_json }})
      vars:
        ward_request:
          settings: "{{ ward_plan.services[ward_service].text }}"
          folders: "{{ ward_plan.services[ward_service].folders }}"
          unit_lines: "{{ ward_plan.services[ward_service].unit_lines | default([]) }}"
          files: "{{ ward_files | map(attribute='dest') | list }}"
          addresses: "{{ ward_plan.services[ward_service].addresses | default([]) }}"
          ops: "{{ ward_plan.services[ward_service].ops | default('') }}"
          wait_seconds: "{{ ward_wait_seconds }}"
          partner_problem: "{{ ward_restart_problem }}"
          # keepalived follows, and is then checked.
          tolerated_faults: >-
            {{ ward_tolerated_faults + (['NO_FAILOVER'] if ward_floating else []) }}
      register: ward_applied
      changed_when: ward_applied.stdout | default('') | length > 0

    - name: Set up the floating address
      ansible.builtin.include_tasks: keepalived.yml
      when: ward_service == 'gateway' and ward_floating is truthy

    - name: Schedule the backup of the collector
      ansible.builtin.include_tasks: collector_backup.yml
      when: ward_service == 'collector'

    - name: Read the console's certificate
      ansible.builtin.include_tasks: console_address.yml
      when: ward_service == 'console'
