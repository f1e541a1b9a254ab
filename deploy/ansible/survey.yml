---
# The beginning of site.yml, restore.yml and remove.yml. It changes no host.

# Ansible ignores ansible.cfg in a folder that everybody may write, and would then do nothing.
- name: Find the inventory
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Stop without any host
      ansible.builtin.fail:
        msg: The inventory is missing, unreadable or empty. Name it with -i.
      when: groups.all | length == 0

- name: Check the inventory
  hosts: all
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Import inventory.yml
      ansible.builtin.import_role: {name: ward, tasks_from: inventory}

# A box that is switched off does not stop the run.
- name: Survey the hosts
  hosts: nodes:collector:cores:edges:boxes:console
  become: true
  gather_facts: false
  tasks:
    - name: Import survey.yml
      ansible.builtin.import_role: {name: ward, tasks_from: survey}
