---
- name: Create the folder of the collector's store
  ansible.builtin.command:
    cmd: install -d -o ward -g ward -m 700 {{ ward_plan.services.collector.data_dir | quote }}
  changed_when: true

# Before the first start, whose empty store would otherwise become the newest backup.
- name: Restore the collector's store from its newest backup
  ansible.builtin.command:
    cmd: runuser -u ward -- sh -es {{ ward_backup_mount | quote }}/collector {{ ward_data | quote }}
    stdin: |
      umask 077
      newest=$(ls "$1"/collector-*.db | tail -n 1)
      cp "$newest" "$2/collector.db.new"
      sync "$2/collector.db.new"
      mv "$2/collector.db.new" "$2/collector.db"
    creates: "{{ ward_data }}/collector.db"
  vars:
    ward_data: "{{ ward_plan.services.collector.data_dir }}"
