---
- name: Copy the package
  ansible.builtin.copy:
    src: "{{ ward_release }}/{{ ward_packages[ward_found.format] }}"
    dest: /var/cache/ward-release/
    mode: "0644"
    directory_mode: "0755"
  vars:
    ward_packages:
      deb: apt/ward_{{ ward_version }}_{{ ward_found.architecture }}.deb
      rpm: rpm/ward-{{ ward_version }}.{{ ward_found.architecture }}.rpm

- name: Verify and install the package
  ansible.builtin.command:
    cmd: sh -es
    stdin: "{{ lookup('template', 'install.sh.j2') }}"
  changed_when: true

- name: Note the version, for the other services of this host
  ansible.builtin.set_fact:
    ward_found: "{{ ward_found | combine({'version': ward_version}) }}"
