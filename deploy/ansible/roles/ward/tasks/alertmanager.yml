---
- name: Find an Alertmanager that others have set up # noqa: risky-shell-pipe (the file exists)
  ansible.builtin.shell:
    cmd: |
      settings=/etc/prometheus/alertmanager.yml
      if grep -qs "^# Written by Ward's playbook" $settings; then
          echo ours
      elif ! command -v prometheus-alertmanager > /dev/null; then
          [ -n "$(ss -Hltn 'sport = 9093')" ] && echo foreign || echo missing
      elif [ -e $settings ]; then
          # The digests of the files that the package has installed.
          case $(dpkg-query --show --showformat='${Conffiles}' prometheus-alertmanager) in
              *"$(md5sum < $settings | cut -c -32)"*) ;;
              *) echo foreign ;;
          esac
      fi
  register: ward_alertmanager
  changed_when: false

- name: Stop rather than replace its settings
  ansible.builtin.fail:
    msg: >-
      This host has an Alertmanager of its own. Remove ward_mail, and route the alerts whose names
      begin with Ward there. monitoring/alertmanager.yml of the release is an example.
  when: ward_alertmanager.stdout == 'foreign'

- name: Install Alertmanager
  ansible.builtin.import_tasks: programs.yml
  vars:
    ward_debian_packages: [prometheus-alertmanager]
  when: ward_alertmanager.stdout == 'missing'

# It has no login, and whoever reaches it can silence every alert.
- name: Let Alertmanager listen only on loopback
  ansible.builtin.lineinfile:
    path: /etc/default/prometheus-alertmanager
    regexp: ^ARGS=
    line: ARGS="--web.listen-address=127.0.0.1:9093 --cluster.listen-address="

# `copy` would write the password to a temporary file on the control machine.
- name: Apply the settings, and send a test mail if they have changed
  ansible.builtin.command:
    cmd: python3 -
    stdin: |
      {{ lookup('file', 'alertmanager.py') }}
      main({{ ward_request | to_json | to_json }})
  vars:
    ward_shipped: "{{ lookup('file', ward_release ~ '/monitoring/alertmanager.yml') | from_yaml }}"
    ward_settings: "{{ ward_shipped | ward_alertmanager(ward_mail, ward_mail_password) }}"
    ward_request:
      settings: "{{ ward_settings | to_nice_yaml }}"
      recipients: "{{ ward_settings.receivers[0].email_configs | length }}"
      host: "{{ inventory_hostname }}"
      always_tests: "{{ ward_test_mail | bool }}"
  register: ward_mailed
  changed_when: ward_mailed.stdout | default('') | length > 0
  failed_when: false
  no_log: true

- name: Show why no mail was sent
  ansible.builtin.fail:
    msg: "{{ ward_mailed.stderr | default('') }}"
  when: ward_mailed.rc | default(1) != 0
