---
- name: Let a second host watch the one that mails the alerts
  when: not ansible_check_mode and inventory_hostname == ward_watch.host
  vars:
    ward_watch: "{{ hostvars | ward_watch(groups) }}"
  block:
    - name: Copy the watcher
      ansible.builtin.copy:
        src: watch_alerts.py
        dest: /usr/local/lib/ward-alert-watcher/
        mode: "0644"
        directory_mode: "0755"

    - name: Write its unit
      ansible.builtin.copy:
        src: ward-alert-watcher.service
        dest: /etc/systemd/system/
        mode: "0644"

    # `copy` would write the password to a temporary file on the control machine.
    - name: Apply its settings, and send a test mail if they have changed
      ansible.builtin.shell:
        cmd: "{{ lookup('template', 'watcher.sh.j2') }}" # noqa: command-instead-of-shell
        stdin: >-
          {{ {'mail': ward_sender.ward_mail, 'password': ward_sender.ward_mail_password | default(''),
              'host': inventory_hostname, 'watched': ward_watch.watched} | to_json(sort_keys=true) }}
      vars:
        ward_sender: "{{ hostvars[ward_watch.watched | first] }}"
      register: ward_watching
      changed_when: ward_watching.stdout | default('') | length > 0
      failed_when: false
      no_log: true

    - name: Show why it cannot watch
      ansible.builtin.fail:
        msg: |-
          {{ ward_watching.stderr | default('') }}
          Let {{ inventory_hostname }} reach that, or name another host as ward_mail_watcher.
      when: ward_watching.rc | default(1) != 0

- name: End the watcher on a host that is no longer chosen
  ansible.builtin.command:
    cmd: python3 - watcher
    stdin: "{{ lookup('file', 'remove.py') }}"
  changed_when: true
  when:
    - not ansible_check_mode and ward_found.has_watcher
    - inventory_hostname != (hostvars | ward_watch(groups)).host
