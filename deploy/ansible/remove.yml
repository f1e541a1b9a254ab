---
# Takes Ward off all hosts, and leaves its data: see docs/operate/upgrade.md. An interrupted run is
# simply repeated.

- name: Import survey.yml
  ansible.builtin.import_playbook: survey.yml

- name: Check that nothing needs Ward, and save it
  hosts: nodes:collector:cores:edges:boxes:console
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import removal_checks.yml
      ansible.builtin.import_role: {name: ward, tasks_from: removal_checks}

- name: Remove Ward, beginning with its alerts
  hosts: nodes:collector:cores:edges:boxes:console:monitoring
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import removal.yml
      ansible.builtin.import_role: {name: ward, tasks_from: removal}
