---
# Installs, changes and upgrades Ward: see docs/start/install.md. Every run starts from what it
# finds on the hosts, so an interrupted one is simply repeated.

- name: Import survey.yml
  ansible.builtin.import_playbook: survey.yml

- name: Plan and prepare
  hosts: nodes:collector:cores:edges:boxes:console
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import prepare.yml
      ansible.builtin.import_role: {name: ward, tasks_from: prepare}

- name: Nodes
  hosts: nodes
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import service.yml
      ansible.builtin.import_role: {name: ward, tasks_from: service}
      vars: {ward_service: node}

# Devices wait for these, and not for the collector.
- name: New core gateways, if the collector is new too
  hosts: ward_early_cores
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import service.yml
      ansible.builtin.import_role: {name: ward, tasks_from: service}
      vars: {ward_service: gateway}

# Before the other gateways, since an older collector discards events that it does not know.
- name: Collector
  hosts: collector
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import service.yml
      ansible.builtin.import_role: {name: ward, tasks_from: service}
      vars: {ward_service: collector}

- name: Core gateways
  hosts: ward_first_cores:cores:!ward_early_cores
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import service.yml
      ansible.builtin.import_role: {name: ward, tasks_from: service}
      vars: {ward_service: gateway}

- name: Edge gateways
  hosts: ward_first_edges:edges
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import service.yml
      ansible.builtin.import_role: {name: ward, tasks_from: service}
      vars: {ward_service: gateway}

- name: KMIP listeners
  hosts: ward_kmip_listeners
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import service.yml
      ansible.builtin.import_role: {name: ward, tasks_from: service}
      vars: {ward_service: kmip}

- name: Boxes
  hosts: boxes:&ward_answering
  serial: "{{ ward_box_batches | default([1, '10%', '25%']) }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import service.yml
      ansible.builtin.import_role: {name: ward, tasks_from: service}
      vars: {ward_service: gateway}

- name: Console
  hosts: console
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import service.yml
      ansible.builtin.import_role: {name: ward, tasks_from: service}
      vars: {ward_service: console}

- name: Prometheus
  hosts: monitoring
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import prometheus.yml
      ansible.builtin.import_role: {name: ward, tasks_from: prometheus}

- name: The watcher of the alerts
  hosts: nodes:collector:cores:edges:console
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import watcher.yml
      ansible.builtin.import_role: {name: ward, tasks_from: watcher}

# A new host is often unplugged and carried to its place at once.
- name: Write the hosts' files to their disks
  hosts: ward_answering:monitoring
  become: true
  gather_facts: false
  tasks:
    - name: Flush the file systems that the run has changed
      ansible.builtin.command: sync --file-system /etc /usr/local /var/lib
      changed_when: false

- name: Result
  hosts: nodes
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Import result.yml
      ansible.builtin.import_role: {name: ward, tasks_from: result}
