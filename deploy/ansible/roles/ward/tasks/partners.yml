---
# The cluster needs some seconds to notice a partner that this run has just restarted, and the edges
# need some more to reach it again and to report that.
- name: Ask the cluster whether a partner could take over
  ansible.builtin.command: "{{ ward_cluster_status }}"
  delegate_to: "{{ ward_site.member }}"
  register: ward_partners
  until: >-
    ward_partners.stdout | default('') | ward_partner_problem(inventory_hostname, ward_site) == ''
  retries: 12
  delay: 5
  changed_when: false
  # A failure would print the whole status. It matters only if files/apply.py must restart a unit.
  no_log: true
  ignore_errors: true
