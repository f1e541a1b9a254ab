---
# Gathers one file for whoever helps you: see docs/operate/troubleshooting.md. It changes no host.

- name: Gather a file for support
  hosts: nodes:collector:cores:edges:boxes:console
  become: true
  gather_facts: false
  tasks:
    - name: Import support.yml
      ansible.builtin.import_role: {name: ward, tasks_from: support}
