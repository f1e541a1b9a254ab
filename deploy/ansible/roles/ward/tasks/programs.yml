---
- name: Install packages of Debian
  ansible.builtin.apt:
    name: "{{ ward_debian_packages }}"
    install_recommends: false
    cache_valid_time: 3600
    # A new host may be installing its updates.
    lock_timeout: 300
  environment:
    # needrestart would restart Ward's units out of turn.
    NEEDRESTART_SUSPEND: "1"
