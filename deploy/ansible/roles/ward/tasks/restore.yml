---
- name: Restore the first node, and prepare the cluster for the other hosts
  when: not ansible_check_mode
  block:
    - name: Use the restore's operator, whoever the inventory names
      ansible.builtin.set_fact:
        ward_operator_host: "{{ ward_site.operator_host }}"
        ward_operator_user: ward
        ward_operator_options: --data-dir /var/lib/ward/node/operator

    - name: Note that the nodes' data will be this restore's
      ansible.builtin.include_tasks: mark.yml
      vars: {ward_mark: restore}
      when: "'nodes' in group_names"

    - name: Start the first node
      ansible.builtin.include_tasks: service.yml
      vars: {ward_service: node}
      when: inventory_hostname == ward_site.operator_host

    - name: Read the cluster's gateways and seals
      ansible.builtin.command: "{{ ward_as_operator }} {{ item }}"
      loop: [cluster status, seal status]
      delegate_to: "{{ ward_operator_host }}"
      become: true
      become_user: "{{ ward_operator_user }}"
      register: ward_restored_state
      changed_when: false
      run_once: true # noqa: run-once[task]

    - name: Point the services that have survived at the node
      ansible.builtin.command: >-
        {{ ward_as_service }} endpoints edit {{ ward_site.hosts[ward_operator_host].address }}:7100
        {{ '--data-dir /var/lib/ward/' ~ item if item in ('console', 'kmip')
           else '--config /var/lib/ward/%s/%s.toml' % (item, item) }}
      loop: "{{ ward_found.enrolled | difference(['node']) }}"
      changed_when: true

    - name: Revoke the identity of a gateway that is lost
      ansible.builtin.command: "{{ ward_as_operator }} cluster revoke-gateway {{ ward_own_id }} --yes"
      vars:
        ward_own_id: "{{ ward_site.hosts[inventory_hostname].id }}"
        ward_gateways: "{{ (ward_restored_state.results[0].stdout | from_json).gateways }}"
      delegate_to: "{{ ward_operator_host }}"
      become: true
      become_user: "{{ ward_operator_user }}"
      throttle: 5
      changed_when: true
      when:
        - "'gateway' in ward_plan.services and 'gateway' not in ward_found.enrolled"
        - ward_own_id in ward_gateways | map(attribute='id')

    # Whoever finds the lost seal file could open new backups too.
    - name: Remove the lost seal, which also replaces the root key
      ansible.builtin.include_tasks: further_requests.yml
      vars:
        ward_further_requests: "{{ ward_restored_state.results[1].stdout | ward_seal_requests }}"
