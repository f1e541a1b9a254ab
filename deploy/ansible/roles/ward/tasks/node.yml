---
- name: Create the cluster
  ansible.builtin.shell: |
    backups={{ ward_backup_mount | quote }}/kms
    files=$(runuser -u ward -- ls -A "$backups") || exit
    if [ -n "$files" ]; then
        echo "$backups has the backups of a cluster. Restore it with restore.yml." >&2
        exit 1
    fi
    {{ ward_as_service }} init {{ ward_plan.services.node.enroll | map('quote') | join(' ') }} \
        --out {{ ward_home }}
  changed_when: true
  when: ward_site.is_new and inventory_hostname == ward_site.member and not ward_is_restore

- name: Restore the cluster
  ansible.builtin.include_tasks: restore_node.yml
  when: ward_site.is_new and inventory_hostname == ward_site.member and ward_is_restore

- name: Join the cluster
  when: inventory_hostname != ward_site.member
  block:
    - name: Read the seal of a member
      ansible.builtin.slurp:
        src: "{{ ward_site.seal_file }}"
      delegate_to: "{{ ward_site.member }}"
      register: ward_seal
      no_log: true
      when: ward_site.seal_file is truthy

    # `copy` would write it to a temporary file on the control machine. A seal that is there
    # already may be the last copy of another, so it is retained.
    - name: Write the seal
      ansible.builtin.shell:
        cmd: |
          set -e
          umask 077
          seal={{ ward_seal_file }}
          base64 --decode > $seal.new
          chown ward: $seal.new
          sync $seal.new
          if cmp -s $seal.new $seal; then rm $seal.new; else mv --backup=t $seal.new $seal; fi
        stdin: "{{ ward_seal.content }}"
      changed_when: true
      no_log: true
      when: ward_site.seal_file is truthy

    - name: Enrol the node
      ansible.builtin.include_tasks: enroll.yml

- name: Read the settings that Ward has written
  ansible.builtin.import_tasks: survey.yml

- name: Add those of the inventory
  ansible.builtin.import_tasks: plan.yml
