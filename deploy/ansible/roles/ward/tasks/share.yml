---
# With `nofail`, the host boots and serves devices without the share.
- name: Add the share to /etc/fstab
  ansible.builtin.lineinfile:
    path: /etc/fstab
    regexp: ^[^#\s]+\s+{{ ward_backup_mount | regex_escape }}\s
    line: >-
      {{ ward_backup_share.source }} {{ ward_backup_mount }} {{ ward_backup_share.type }}
      {{ ward_backup_share.options | default('defaults') }},nofail 0 0
  # The options may have a password.
  no_log: true
  when: ward_backup_share is mapping

- name: Mount the share, and create its folders
  ansible.builtin.shell: |
    set -e
    share={{ ward_backup_mount | quote }}
    if ! mountpoint -q "$share"; then
        install -d -m 755 "$share"
        systemctl daemon-reload
        mount "$share"
        mountpoint "$share"
    fi

    # Some shares let only root create folders, and others refuse root.
    for folder in "$share/kms" "$share/collector" "$share/upgrades"; do
        runuser -u ward -- mkdir -p -m 700 "$folder" || test -d "$folder" ||
            install -d -o ward -g ward -m 700 "$folder" || true
        if ! runuser -u ward -- test -w "$folder"; then
            echo "Let the uid $(id -u ward) write to $folder." >&2
            exit 1
        fi
    done
  # Otherwise one host may find a folder to which another has not yet given its owner.
  throttle: 1
  changed_when: true
