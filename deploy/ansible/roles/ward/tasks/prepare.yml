---
- name: Find the cluster
  ansible.builtin.set_fact:
    ward_site: >-
      {{ hostvars | ward_site(groups, ward_selected, ward_new_cluster | bool, ward_is_restore) }}
  run_once: true # noqa: run-once[task]

# Otherwise a box that is off could be the whole first batch.
- name: Note that the host answers
  ansible.builtin.group_by:
    key: ward_answering
  changed_when: false

- name: Import plan.yml
  ansible.builtin.import_tasks: plan.yml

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
         + (ward_site_problems if inventory_hostname == ansible_play_hosts[0] else []) }}
    ward_site_problems: >-
      {{ ward_site.problems + hostvars | ward_restore_problems(ward_site, ward_is_restore) }}
  when: ward_problems | length > 0

# site.yml lists these groups before the other gateways.
- name: Let a standby or a broken gateway go before its partner
  ansible.builtin.group_by:
    key: ward_first_{{ 'cores' if 'cores' in group_names else 'edges' }}
  changed_when: false
  when: ward_site | ward_goes_first(inventory_hostname, ward_found)

- name: Let a new core go before a new collector
  ansible.builtin.group_by:
    key: ward_early_cores
  changed_when: false
  when: "'cores' in group_names and 'gateway' not in ward_found.enrolled and ward_site.lacks_collector"

- name: Note that the host has a KMIP listener
  ansible.builtin.group_by:
    key: ward_kmip_listeners
  changed_when: false
  when: "'kmip' in ward_plan.services"

- name: Prepare the hosts
  when: not ansible_check_mode
  block:
    - name: Withdraw the decision of an interrupted remove.yml
      ansible.builtin.file:
        path: "{{ ward_records }}/removal"
        state: absent
      when: "'removal' in ward_found.marks"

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
      vars:
        ward_share: "{{ ward_plan.shares.backups }}"
      when: "'backups' in ward_plan.shares"

    - name: Set up the copy of the archive
      ansible.builtin.include_tasks: archive_copy.yml
      when: "'archives' in ward_plan.shares or ward_plan.new_copy is truthy"

    - name: Save backups before an upgrade
      ansible.builtin.include_tasks: backups.yml
      vars:
        ward_folder: upgrades
        ward_saves_cluster: "{{ ward_site.node_versions | difference(['', ward_version]) | length > 0 }}"
        ward_saves_collector: "{{ ward_found.version not in ['', ward_version] }}"
      when: ward_writes_backups
