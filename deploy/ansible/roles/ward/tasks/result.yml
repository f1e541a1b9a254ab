---
- name: Report on the whole installation
  when: not ansible_check_mode and inventory_hostname == ward_site.member
  block:
    - name: Require a backup
      ansible.builtin.import_tasks: await_backup.yml
      vars:
        ward_ops: "{{ ward_plan.services.node.ops }}"
        ward_advice: All other steps of this run are done.

    # What it finds, such as a box that is switched off, need not be a failure of this run.
    - name: Check the cluster
      ansible.builtin.command: "{{ ward_cluster_status }} --check"
      register: ward_check
      changed_when: false
      failed_when: false

    - name: List what is left
      ansible.builtin.debug:
        msg: "{{ lookup('template', 'result.txt.j2') }}"
