---
- name: Import approvals.yml
  ansible.builtin.import_tasks: approvals.yml

- name: Register the collector
  ansible.builtin.command: >-
    {{ ward_as_operator }} collector register
    {{ ward_plan.services.collector.register | map('quote') | join(' ') }}
  delegate_to: "{{ ward_operator_host }}"
  become: true
  become_user: "{{ ward_operator_user }}"
  changed_when: true
  when: ward_service == 'collector' and 'register the collector' not in ward_granted

- name: Invite and enrol
  vars:
    ward_invitation: invite the {{ ward_service }} on {{ inventory_hostname }}
  block:
    - name: Invite the host
      ansible.builtin.command: >-
        {{ ward_as_operator }}
        {{ ward_plan.services[ward_service] | ward_invitation(inventory_hostname, ward_site)
           | map('quote') | join(' ') }}
      delegate_to: "{{ ward_operator_host }}"
      become: true
      become_user: "{{ ward_operator_user }}"
      register: ward_invited
      # sshd permits ten sessions on one connection.
      throttle: 5
      changed_when: true
      no_log: true
      when: ward_invitation not in ward_granted

    # With these in place, an edge is not offered the cluster's copy, which a thief may have made.
    - name: Write the first settings of the gateway
      ansible.builtin.command:
        cmd: >-
          runuser -u ward --
          sh -ec 'umask 077; mkdir -p {{ ward_home }}; cat > {{ ward_home }}/gateway.toml'
        stdin: "{{ ward_plan.services.gateway.text }}"
      changed_when: true
      when: ward_service == 'gateway' and ward_plan.services.gateway.text is truthy

    - name: Enrol the host
      ansible.builtin.command:
        cmd: >-
          {{ '/usr/bin/ward' if '--inline' in ward_arguments else ward_as_service }} enroll
          --endpoint {{ ward_token.endpoint | quote }} --ca-sha256 {{ ward_token.ca_sha256 }}
          --token - --out {{ ward_home }} {{ ward_arguments | map('quote') | join(' ') }}
        stdin: "{{ ward_token.token }}"
      vars:
        ward_token: "{{ (ward_granted.get(ward_invitation) or ward_invited.stdout) | from_json }}"
        ward_arguments: "{{ ward_plan.services[ward_service].enroll }}"
      register: ward_enrolled
      changed_when: true
      no_log: true
  rescue:
    # They would take precedence over a corrected inventory.
    - name: Remove the first settings again
      ansible.builtin.command:
        cmd: runuser -u ward -- rm -f {{ ward_home }}/gateway.toml
        creates: "{{ ward_home }}/cert.pem"
      when: ward_service == 'gateway' and 'gateway' not in ward_found.settings

    # Ward writes no token to standard error.
    - name: Show why the host has not joined
      ansible.builtin.fail:
        msg: |-
          {{ ward_failed.stderr | default('The command could not be started.', true) }}
          Then run the playbook again. It invites on {{ ward_operator_host }}, with
          ward_operator_options: {{ ward_operator_options }}
          If that identity is on another node, add the node to --limit, or set ward_operator_host.
      vars:
        ward_failed: "{{ ward_invited if ward_invited is failed else ward_enrolled | default({}) }}"
