---
- name: Note what the host has
  ansible.builtin.set_fact:
    ward_found: "{{ ward_survey.stdout | from_json }}"

- name: Compare the host with the inventory
  ansible.builtin.set_fact:
    ward_plan: "{{ ward_found | ward_plan(ward_options, ward_site, ward_shares) }}"
  vars:
    ward_shares: "{{ ward_found | ward_shares(ward_options, ward_site) }}"
