---
- name: Read versions, status, metrics, settings and journals
  ansible.builtin.command:
    cmd: python3 - {{ ward_support_since | quote }}
    stdin: "{{ lookup('file', 'support.py') }}"
  register: ward_report
  changed_when: false
  failed_when: false
  ignore_unreachable: true

- name: Write {{ ward_support_file }}
  ansible.builtin.copy:
    content: |
      {% for host in ansible_play_hosts_all %}
      ######## {{ host }}
      {{ hostvars[host].ward_report.stdout | default('It has not answered.', true) }}
      {{ hostvars[host].ward_report.stderr | default('') }}
      {% endfor %}
    dest: "{{ ward_support_file }}"
    mode: "0600"
  delegate_to: localhost
  become: false
  run_once: true # noqa: run-once[task]
