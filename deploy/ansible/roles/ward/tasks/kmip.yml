---
- name: Read what the cluster has for KMIP
  ansible.builtin.command: "{{ ward_as_operator }} kmip status"
  delegate_to: "{{ ward_operator_host }}"
  become: true
  become_user: "{{ ward_operator_user }}"
  register: ward_kmip_status
  changed_when: false

- name: Stop at a name that the imported certificate lacks
  ansible.builtin.fail:
    msg: >-
      The imported certificate for KMIP lacks {{ ward_lacking | join(', ') }}.
      Import one with all names, or correct ward_kmip_names.
  vars:
    ward_lacking: "{{ ward_kmip_status.stdout | ward_kmip_lacking_names(ward_kmip_names) }}"
  when: ward_lacking | length > 0

- name: Grant KMIP, and issue its certificate
  ansible.builtin.include_tasks: further_requests.yml
  vars:
    ward_further_requests: >-
      {{ ward_kmip_status.stdout
         | ward_kmip_requests(ward_plan.services.kmip.addresses + ward_kmip_names) }}
