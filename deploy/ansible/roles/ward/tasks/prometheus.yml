---
- name: Let Prometheus watch Ward
  when: not ansible_check_mode
  vars:
    ward_folder: "{{ ward_prometheus_config | dirname }}"
  block:
    - name: Find the settings of Prometheus
      ansible.builtin.stat:
        path: "{{ ward_prometheus_config }}"
      register: ward_prometheus_file

    - name: Install Prometheus, unless the host has one
      ansible.builtin.import_tasks: programs.yml
      vars:
        ward_debian_packages: [prometheus]
      when: not ward_prometheus_file.stat.exists

    - name: Copy the alert rules
      ansible.builtin.copy:
        src: "{{ ward_release }}/monitoring/ward.rules.yml"
        dest: "{{ ward_folder }}/ward.rules.yml"
        mode: "0644"

    - name: List the targets
      ansible.builtin.copy:
        content: "{{ (hostvars | ward_targets(groups) + hostvars | ward_watcher_targets(groups)) | to_nice_yaml }}"
        dest: "{{ ward_folder }}/ward.targets.yml"
        mode: "0644"

    # The file may have the passwords of other jobs.
    - name: Read the settings of Prometheus
      ansible.builtin.slurp:
        src: "{{ ward_prometheus_config }}"
      register: ward_prometheus
      no_log: true

    - name: Add rules and targets to them # noqa: risky-file-permissions (the file's mode stays)
      ansible.builtin.copy:
        content: "{{ ward_planned | to_nice_yaml(indent=2) }}"
        dest: "{{ ward_prometheus_config }}"
        backup: true
      vars:
        ward_present: "{{ ward_prometheus.content | b64decode | from_yaml }}"
        ward_planned: "{{ ward_present | ward_prometheus(ward_mail is truthy) }}"
      no_log: true
      when: ward_planned != ward_present

    # At every run, since the former one may have ended before this. A reload interrupts nothing.
    - name: Load the settings
      ansible.builtin.shell: |
        set -e
        promtool check config {{ ward_prometheus_config | quote }} >&2
        systemctl is-enabled --quiet prometheus || { systemctl enable prometheus; echo enabled; }
        systemctl is-active --quiet prometheus || echo started
        systemctl reload-or-restart prometheus
      register: ward_loaded
      changed_when: ward_loaded.stdout | length > 0

    - name: Note that only Ward needs Prometheus
      ansible.builtin.include_tasks: mark.yml
      vars: {ward_mark: prometheus.own}
      when: not ward_prometheus_file.stat.exists or 'enabled' in ward_loaded.stdout

    - name: Mail the alerts
      ansible.builtin.include_tasks: alertmanager.yml
      when: ward_mail is truthy
