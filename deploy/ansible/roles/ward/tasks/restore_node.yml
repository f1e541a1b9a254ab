---
- name: Restore the newest backup
  vars:
    ward_backups: "{{ ward_backup_mount }}/kms"
    ward_restore: >-
      {{ ward_as_service }} init --restore {{ ward_backups | quote }} --out {{ ward_home }}
      {{ ward_plan.services.node.enroll | map('quote') | join(' ') }}
      {{ '--from-generation ' ~ ward_from_generation if ward_from_generation else '' }}
      {{ '--allow-older' if ward_allow_older | bool else '' }}
  block:
    # This also finds a fork or damage, before anybody types a share.
    - name: Try a seal file that is on the host
      ansible.builtin.command: "{{ ward_restore }}"
      register: ward_with_seal
      changed_when: ward_with_seal.rc == 0
      failed_when: false

    - name: Stop at backups that cannot be restored as they are
      ansible.builtin.fail:
        msg: |-
          {{ ward_with_seal.stderr }}
          The playbook takes --from-generation N as -e ward_from_generation=N, and --allow-older as
          -e ward_allow_older=true. See docs/reference/cluster.md.
      when: ward_with_seal.rc != 0 and '--shares' not in ward_with_seal.stderr

    - name: Open the backup with shares
      when: ward_with_seal.rc != 0
      block:
        - name: Read how many shares open it
          ansible.builtin.command: >-
            {{ ward_as_service }} backup show {{ ward_backups | quote }}
          register: ward_backup
          changed_when: false

        - name: Ask for the shares
          ansible.builtin.pause:
            prompt: Share {{ item }} (nothing is shown while you type)
            echo: false
          loop: "{{ range(1, ward_backup.stdout | ward_shares_needed + 1) | list }}"
          register: ward_typed
          no_log: true
          when: not ward_shares_file

        - name: Restore with the shares
          ansible.builtin.command:
            cmd: "{{ ward_restore }} --shares"
            stdin: "{{ lookup('file', ward_shares_file) if ward_shares_file else ward_lines }}"
          vars:
            ward_lines: "{{ ward_typed.results | map(attribute='user_input') | join('\n') }}"
          register: ward_with_shares
          changed_when: true
          failed_when: false
          no_log: true

        # Ward writes no share to standard error.
        - name: Show why the backup has not opened
          ansible.builtin.fail:
            msg: |-
              {{ ward_with_shares.stderr | default('ward_shares_file cannot be read.') }}
              Nothing was restored. Run the playbook again, at a terminal or with ward_shares_file.
          when: ward_with_shares.rc | default(1) != 0

    - name: Show what was restored
      ansible.builtin.debug:
        msg: |-
          Restored {{ ward_restored['keys'] }} keys and {{ ward_restored.devices }} devices, as of {{ ward_restored.through }}.
          Compare this with the value in your safe: ca sha256 {{ ward_restored.ca_sha256 }}
      vars:
        ward_restored: "{{ (ward_with_seal.stdout or ward_with_shares.stdout) | from_json }}"
