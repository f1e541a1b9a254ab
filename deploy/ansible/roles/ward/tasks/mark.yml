---
# files/survey.py reports these marks, so that an interrupted run can continue.
- name: Write the mark {{ ward_mark }}
  ansible.builtin.command:
    cmd: install -D -m 644 /dev/null {{ ward_records }}/{{ ward_mark }}
    creates: "{{ ward_records }}/{{ ward_mark }}"
