---
- name: Read what the host has
  ansible.builtin.command:
    cmd: python3 - {{ ward_backup_mount | quote }} {{ ward_uid | int }}
    stdin: "{{ lookup('file', 'survey.py') }}"
  register: ward_survey
  changed_when: false
  check_mode: false
