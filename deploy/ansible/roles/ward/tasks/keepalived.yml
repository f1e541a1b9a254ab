---
- name: Read the settings for keepalived that the package has
  ansible.builtin.slurp:
    src: /usr/share/ward/keepalived/keepalived.conf
  register: ward_keepalived

- name: Apply them, and wait until keepalived checks the gateway
  ansible.builtin.command:
    cmd: python3 - keepalived
    stdin: |
      {{ lookup('file', 'apply.py') }}
      main({{ ward_request | to_json | to_json }})
  vars:
    ward_request:
      settings: >-
        {{ ward_keepalived.content | b64decode
           | ward_keepalived(ward_plan.pair, ward_floating_mac | bool) }}
      folders: []
      unit_lines: []
      files: []
      wait_seconds: "{{ ward_wait_seconds }}"
      partner_problem: "{{ ward_restart_problem }}"
      tolerated_faults: "{{ ward_tolerated_faults }}"
  register: ward_applied
  changed_when: ward_applied.stdout | default('') | length > 0
