---
- name: Read what the host has
  ansible.builtin.command:
    cmd: python3 - {{ ward_backup_mount | quote }} {{ ward_uid | int }} {{ ward_probed | join(' ') }}
    stdin: "{{ lookup('file', 'survey.py') }}"
  vars:
    ward_probed: "{{ hostvars | ward_node_apis(groups) if ward_is_restore else [] }}"
  register: ward_survey
  changed_when: false
  check_mode: false
