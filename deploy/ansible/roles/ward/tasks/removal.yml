---
- name: Remove Ward
  when: not ansible_check_mode
  vars:
    ward_remove: "{{ lookup('file', 'remove.py') }}"
  block:
    - name: End the mails
      ansible.builtin.command:
        cmd: python3 - watcher alertmanager
        stdin: "{{ ward_remove }}"
      changed_when: true

    - name: Take Ward out of Prometheus
      when: "'monitoring' in group_names"
      block:
        # The file may have the passwords of other jobs.
        - name: Read the settings of Prometheus
          ansible.builtin.slurp:
            src: "{{ ward_prometheus_config }}"
          register: ward_prometheus
          failed_when: false
          no_log: true

        - name: Remove Ward's rules and jobs from them # noqa: risky-file-permissions (the mode stays)
          ansible.builtin.copy:
            content: "{{ ward_present | ward_prometheus_without | to_nice_yaml(indent=2) }}"
            dest: "{{ ward_prometheus_config }}"
          vars:
            ward_present: "{{ ward_prometheus.content | b64decode | from_yaml }}"
          no_log: true
          when: ward_prometheus.content is defined and ward_present | ward_prometheus_without != ward_present

        - name: Remove their files, and load the settings
          ansible.builtin.shell: |
            set -e
            rm -f {{ ward_prometheus_config | dirname | quote }}/ward.rules.yml
            rm -f {{ ward_prometheus_config | dirname | quote }}/ward.targets.yml
            if systemctl is-active --quiet prometheus; then systemctl reload prometheus; fi
          changed_when: true

    - name: Remove the package and the units
      ansible.builtin.command:
        cmd: python3 - services={{ ward_textfile_dir | quote }} package
        stdin: "{{ ward_remove }}"
      changed_when: true

    - name: Unmount the shares that the playbook has added
      ansible.builtin.command:
        cmd: >-
          python3 -
          {{ 'mount=' ~ ward_backup_mount if ward_backup_share is mapping and ward_writes_backups else '' }}
          {{ 'mount=/srv/ward-copy/archives' if ward_archive_copy != 'mounted' else '' }}
        stdin: "{{ ward_remove }}"
      changed_when: true

    - name: Stop serving a share, and remove the playbook's records
      ansible.builtin.command:
        cmd: python3 - share_host records
        stdin: "{{ ward_remove }}"
      changed_when: true

    - name: List what stays
      ansible.builtin.debug:
        msg: |-
          Ward is removed from {{ ansible_play_hosts | join(', ') }}.
          These stay until you erase them: /var/lib/ward, the seals in /etc/ward, the archives, and the backup share.
          Its folder `kms` has the cluster's last scheduled backup, and `removal` those that this run has saved.
          Nothing enforces retention or legal holds any more.
          The accounts that own these files stay too, and the release key in /etc/ward-release.asc.
          Prometheus and its node exporter still run where they did before Ward, or where Ward 0.4.0 has started them.
          site.yml starts the same site again.
      run_once: true # noqa: run-once[task]
