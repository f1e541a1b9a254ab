---
# Asks for all invitations of this run at once, so that a colleague approves them in one round.
# Only ward_further_requests can begin another.
- name: Request what this run needs
  run_once: true # noqa: run-once[task]
  when: hostvars.localhost.ward_requested is not defined or ward_further_requests | default({}) | length > 0
  block:
    - name: Request invitations, or their approvals
      ansible.builtin.command:
        cmd: python3 - {{ ward_as_operator }}
        stdin: |
          {{ lookup('file', 'request.py') }}
          main({{ ward_commands | to_json | to_json }})
      vars:
        ward_commands: >-
          {{ ({} if hostvars.localhost.ward_requested is defined else hostvars | ward_requests(ward_site))
             | combine(ward_further_requests | default({})) }}
      delegate_to: "{{ ward_operator_host }}"
      become: true
      become_user: "{{ ward_operator_user }}"
      register: ward_answers
      changed_when: true
      # The command that is needed first shows what is wrong.
      failed_when: false
      no_log: true

    - name: Wait for a second administrator
      when: ward_waiting | length > 0
      vars:
        ward_waiting: "{{ (ward_answers.stdout | default('{}', true) | from_json).waiting | default({}) }}"
        ward_text: "{{ lookup('template', 'approvals.txt.j2') }}"
      block:
        - name: List what waits for an approval
          ansible.builtin.debug:
            msg: "{{ ward_text }}"

        - name: Wait until all is approved
          ansible.builtin.command: "{{ ward_as_operator }} approval list"
          delegate_to: "{{ ward_operator_host }}"
          become: true
          become_user: "{{ ward_operator_user }}"
          register: ward_approvals
          until: ward_approvals.stdout | default('') | ward_are_decided(ward_waiting.values() | list)
          retries: "{{ ward_approval_minutes | int * 6 }}"
          delay: 10
          changed_when: false
          ignore_errors: true

        - name: Stop without the approvals
          ansible.builtin.fail:
            msg: "{{ ward_text }}Then run the playbook again."
          when: >-
            not ward_approvals.stdout | default('') | ward_are_decided(ward_waiting.values() | list)

    - name: Note the answers for all hosts
      ansible.builtin.set_fact:
        ward_requested: >-
          {{ hostvars.localhost.ward_requested | default({})
             | combine(ward_answers.stdout | default('{}', true) | from_json, recursive=true) }}
      delegate_to: localhost
      delegate_facts: true
      no_log: true
