---
- name: Report on the whole installation
  when: not ansible_check_mode and inventory_hostname == ward_site.member
  block:
    - name: Require a backup
      ansible.builtin.import_tasks: await_backup.yml
      vars:
        ward_ops: "{{ ward_plan.services.node.ops }}"
        ward_advice: All other steps of this run are done.

    - name: Wait until each floating address is on one host
      ansible.builtin.command: "{{ ward_cluster_status }}"
      register: ward_addresses
      until: ward_addresses.stdout | default('') | ward_address_problems(ward_site) == []
      retries: "{{ ward_wait_seconds | int // 5 }}"
      delay: 5
      changed_when: false
      # A failure would print the whole status.
      no_log: true
      ignore_errors: true

    - name: Stop at a floating address that is on no host, or on several
      ansible.builtin.fail:
        msg: |-
          {{ ward_addresses.stdout | default('') | ward_address_problems(ward_site) | join(' ') }}
          All other steps of this run are done.
      when: ward_addresses is failed

    # What it finds, such as a box that is switched off, need not be a failure of this run.
    - name: Check the cluster
      ansible.builtin.command: "{{ ward_cluster_status }} --check"
      register: ward_check
      changed_when: false
      failed_when: false

    - name: List what is left
      ansible.builtin.debug:
        msg: "{{ lookup('template', 'result.txt.j2') }}"
