---
# Copy this file, and write your own hosts into it. docs/reference/playbook.md lists all variables.
all:
  vars:
    # Logs in with SSH, and may use sudo.
    ansible_user: admin

    # Required: the fingerprint of the release's key. Get it from the person who signed.
    ward_signing_key:

    # Required: the days after which archived messages are deleted, or `forever`.
    ward_archive_keep_days:

    # Required: a share in another fire zone, which the uid 921 may write to. Write `mounted` if
    # the nodes and the collector have it at /mnt/ward-backups already. For example:
    #   {source: "nas.hospital.example:/ward", type: nfs, options: _netdev}
    ward_backup_share:

    # A second copy of the archive, on that share. Remove this if the cores have an S3 store.
    ward_archive_copy: true

    # Who hears of faults. Add `tls: false` for a mail server without STARTTLS.
    ward_mail: {to: it@hospital.example, from: ward@hospital.example, server: "mail.hospital.example:25"}

    # Keys for storage arrays, hypervisors and databases: docs/guides/kmip.md.
    # ward_kmip: true

    # Routes may lead only to these servers, and use only these ports.
    ward_server_networks: [10.30.0.0/24]
    ward_ports: [104, 2575-2999, 6661, 11112]

  # A host may be in several groups, but runs at most one gateway, whose id is the host's name.
  children:
    nodes:
      hosts:
        kms-1: {ansible_host: 10.20.0.1}
        kms-2: {ansible_host: 10.20.0.2}
        kms-3: {ansible_host: 10.20.0.3}
    cores:
      hosts:
        core-1: {ansible_host: 10.20.0.5}
    collector:
      hosts:
        kms-3:
    console:
      hosts:
        kms-2:
    # Gets Prometheus, with Ward's targets and alert rules, and sends the mails.
    monitoring:
      hosts:
        kms-3:
    edges:
      hosts:
        edge-1: {ansible_host: 10.20.0.4}
        # An edge with a standby. Devices connect to the floating address.
        # icu-a: {ansible_host: 10.20.0.11, ward_group: icu, ward_floating: 10.20.0.10/24}
        # icu-b: {ansible_host: 10.20.0.12, ward_group: icu, ward_floating: 10.20.0.10/24}
    boxes:
      hosts:
        # box-0417: {ansible_host: 10.20.0.17, ward_group: bed-17, ward_device_port: eth1}
