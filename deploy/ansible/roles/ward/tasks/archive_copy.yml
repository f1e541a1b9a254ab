---
- name: Mount the share for the copy
  when: "'archives' in ward_plan.shares"
  vars:
    ward_share: "{{ ward_plan.shares.archives }}"
  block:
    # The core mounts only that folder, and so sees no backup.
    - name: Create its folder on the share for backups
      ansible.builtin.shell: |
        folder={{ hostvars[ward_site.member].ward_backup_mount | default(ward_backup_mount) | quote }}/archives
        runuser -u ward -- mkdir -p -m 700 "$folder" || install -d -o ward -g ward -m 700 "$folder"
      delegate_to: "{{ ward_site.member }}"
      throttle: 1
      changed_when: true
      when: ward_share.is_on_backup_share

    - name: Import share.yml
      ansible.builtin.import_tasks: share.yml

    - name: Read which copies the share has
      ansible.builtin.include_tasks: survey.yml

    - name: Choose a folder that no former archive uses
      ansible.builtin.import_tasks: plan.yml

- name: Create the folder of this archive's copy
  ansible.builtin.command: runuser -u ward -- mkdir -p -m 700 {{ ward_plan.new_copy | quote }}
  changed_when: true
  when: ward_plan.new_copy is truthy
