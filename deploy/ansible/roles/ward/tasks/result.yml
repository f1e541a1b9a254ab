---
- name: Report on the whole installation
  when: not ansible_check_mode and inventory_hostname == ward_site.member
  block:
    - name: Wait until a backup has every change
      ansible.builtin.command: "{{ ward_cluster_status }}"
      register: ward_status
      changed_when: false
      until: ward_status.stdout | ward_is_backed_up
      retries: "{{ ward_wait_seconds | int // 5 }}"
      delay: 5

    # What it finds, such as a box that is switched off, need not be a failure of this run.
    - name: Check the cluster
      ansible.builtin.command: "{{ ward_cluster_status }} --check"
      register: ward_check
      changed_when: false
      failed_when: false

    - name: List what is left
      ansible.builtin.debug:
        msg: "{{ lookup('template', 'result.txt.j2') }}"
