---
# A pilot on two hosts. Copy this file, and write your own values into it. It grows into a full
# site when you add hosts: see docs/start/install.md.
all:
  vars:
    # Logs in with SSH, and may use sudo.
    ansible_user: admin

    # Required: the fingerprint of the release's key. Get it from the person who signed.
    ward_signing_key:

    # Required: the days after which archived messages are deleted, or `forever`.
    ward_archive_keep_days:

    # Routes may lead only to these servers, and use only these ports.
    ward_server_networks: [10.30.0.0/24]
    ward_ports: [104, 2575-2999, 6661, 11112]

    # Who hears of faults. Add `tls: false` for a mail server without STARTTLS.
    ward_mail: {to: it@hospital.example, from: ward@hospital.example, server: "mail.hospital.example:25"}

    # The backups, and a copy of the archive, go to the second host.
    ward_backup_share: {host: edge-1}
    ward_archive_copy: true

  children:
    # Beside the servers.
    nodes:
      hosts:
        ward-1: {ansible_host: 10.20.0.1}
    cores: {hosts: {ward-1: {}}}
    collector: {hosts: {ward-1: {}}}
    console: {hosts: {ward-1: {}}}
    monitoring: {hosts: {ward-1: {}}}

    # Beside the devices.
    edges:
      hosts:
        edge-1: {ansible_host: 10.20.0.4}
