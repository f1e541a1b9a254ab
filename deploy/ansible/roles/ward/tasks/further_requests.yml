---
# Runs the operator's commands of ward_further_requests, after their approvals if they need any.
- name: Import approvals.yml
  ansible.builtin.import_tasks: approvals.yml

- name: Run the commands that have waited
  ansible.builtin.command: "{{ ward_as_operator }} {{ item.value | map('quote') | join(' ') }}"
  loop: "{{ ward_further_requests | dict2items }}"
  delegate_to: "{{ ward_operator_host }}"
  become: true
  become_user: "{{ ward_operator_user }}"
  changed_when: true
  run_once: true # noqa: run-once[task]
  when: item.key not in ward_granted
