---
- name: End the restore
  when: not ansible_check_mode
  block:
    - name: Remove the mark of the restore
      ansible.builtin.file:
        path: "{{ ward_records }}/restore"
        state: absent

    - name: Read what the restore has undone, and which archives are former
      ansible.builtin.command: "{{ item }}"
      loop:
        - cat /var/lib/ward/node/undone.txt
        - runuser -u ward -- ward {{ ward_operator_options }} archive register
      register: ward_losses
      changed_when: false
      failed_when: false
      when: inventory_hostname == ward_operator_host

    - name: List what is left of the restore
      ansible.builtin.debug:
        msg: "{{ lookup('template', 'restore.txt.j2') }}"
      when: inventory_hostname == ward_operator_host
