---
- name: Make this host's key for the share
  ansible.builtin.shell: |
    set -e
    install -d -m 700 /etc/ward-share
    test -s /etc/ward-share/key || ssh-keygen -q -t ed25519 -N '' -C '' -f /etc/ward-share/key
    ssh-keygen -y -f /etc/ward-share/key
  register: ward_share_key
  changed_when: true

- name: Let it use a folder of the other host
  ansible.builtin.command:
    cmd: sh -es
    stdin: "{{ lookup('template', 'serve-share.sh.j2') }}"
  delegate_to: "{{ ward_share.host }}"
  throttle: 1
  register: ward_host_keys
  changed_when: true

- name: Trust that host's keys
  ansible.builtin.copy:
    content: |
      {% for key in ward_host_keys.stdout_lines %}
      * {{ key }}
      {% endfor %}
    dest: /etc/ward-share/known_hosts-{{ ward_share.account }}
    mode: "0600"
