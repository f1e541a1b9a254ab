---
- name: Name the hosts that get nothing
  ansible.builtin.debug:
    msg: "In none of Ward's groups: {{ ward_others | join(', ') }}"
  vars:
    ward_others: >-
      {{ query('inventory_hostnames',
               'all:!nodes:!collector:!cores:!edges:!boxes:!console:!monitoring') }}
  when: ward_others | length > 0
  run_once: true # noqa: run-once[task]

- name: Stop at mistakes in the inventory
  ansible.builtin.fail:
    msg: "{{ ward_problems | join('\n') }}"
  vars:
    ward_problems: "{{ hostvars | ward_inventory_problems(groups) }}"
  when: ward_problems | length > 0
  run_once: true # noqa: run-once[task]

- name: Check the release against the inventory's fingerprint
  ansible.builtin.command:
    argv:
      - "{{ ansible_playbook_python }}"
      - "{{ role_path }}/files/verify.py"
      - "{{ ward_release }}"
      - "{{ hostvars[groups.nodes[0]].ward_signing_key }}"
  delegate_to: localhost
  vars: {ansible_become: false}
  changed_when: false
  check_mode: false
  run_once: true # noqa: run-once[task]
