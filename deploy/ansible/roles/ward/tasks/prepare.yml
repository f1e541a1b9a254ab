---
- name: Find the cluster
  ansible.builtin.set_fact:
    ward_site: "{{ hostvars | ward_site(groups, ward_selected, ward_new_cluster | bool) }}"
  vars:
    ward_selected: "{{ query('inventory_hostnames', ansible_limit | default('all')) }}"
  run_once: true # noqa: run-once[task]

# Otherwise a box that is off could be the whole first batch.
- name: Note that the host answers
  ansible.builtin.group_by:
    key: ward_answering
  changed_when: false

- name: Compare the host with the inventory
  ansible.builtin.set_fact:
    ward_found: "{{ ward_survey.stdout | from_json }}"
    ward_plan: "{{ ward_survey.stdout | from_json | ward_plan(ward_options, ward_site) }}"

- name: Show what will change
  ansible.builtin.debug:
    msg: "{{ ward_plan.changes }}"
  when: ward_plan.changes | length > 0

- name: Stop before anything is changed
  ansible.builtin.fail:
    msg: "{{ ward_problems | join('\n') }}"
  vars:
    ward_problems: >-
      {{ ward_plan.problems
         + ward_plan | ward_enrolment_problems(ward_found, ward_options, ward_site)
         + ([] if ward_confirm | bool else ward_plan | ward_dangers(ward_found))
         + (ward_site.problems if inventory_hostname == ansible_play_hosts[0] else []) }}
  when: ward_problems | length > 0

# site.yml lists these groups before the other gateways.
- name: Let a standby or a broken gateway go before its partner
  ansible.builtin.group_by:
    key: ward_first_{{ 'cores' if 'cores' in group_names else 'edges' }}
  changed_when: false
  when: ward_site | ward_goes_first(inventory_hostname, ward_found)

- name: Prepare the hosts
  when: not ansible_check_mode
  block:
    - name: Install the programs that Ward needs
      ansible.builtin.include_tasks: programs.yml
      vars:
        ward_debian_packages: "{{ ward_plan.packages }}"
      when: ward_plan.packages | length > 0

    # These serve nobody yet, so they need not wait for their turn.
    - name: Install Ward on empty hosts
      ansible.builtin.include_tasks: package.yml
      when: not ward_found.version

    - name: Set up the share for backups
      ansible.builtin.include_tasks: share.yml
      when: ward_writes_backups and not ward_found.has_share

    - name: Save backups before an upgrade
      ansible.builtin.include_tasks: backups.yml
      when: ward_writes_backups
