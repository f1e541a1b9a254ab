---
# Brings a site back whose nodes are all lost: see docs/operate/backup.md. It restores the first
# node from the backup share, and continues as site.yml. An interrupted run is simply repeated.

- name: Begin a restore
  hosts: all
  gather_facts: false
  tasks:
    - name: Let the checks expect empty hosts
      ansible.builtin.set_fact:
        ward_began_as_restore: true

- name: Import survey.yml
  ansible.builtin.import_playbook: survey.yml

- name: Plan and prepare the restore
  hosts: nodes:collector:cores:edges:boxes:console
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import prepare.yml
      ansible.builtin.import_role: {name: ward, tasks_from: prepare}

    - name: Import restore.yml
      ansible.builtin.import_role: {name: ward, tasks_from: restore}

- name: Import site.yml
  ansible.builtin.import_playbook: site.yml

- name: End the restore
  hosts: nodes
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import restore_result.yml
      ansible.builtin.import_role: {name: ward, tasks_from: restore_result}
