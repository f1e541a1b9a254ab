---
# Mounts `ward_share`, an entry of the plan's `shares`.
- name: Let another host serve the share
  ansible.builtin.include_tasks: share_host.yml
  when: ward_share.host is truthy

- name: Add the share to the host
  when: ward_share.source is truthy
  block:
    - name: Stop at another share that was mounted by hand
      ansible.builtin.shell: |
        point={{ ward_share.point | quote }} source={{ ward_share.source | quote }}
        found=$(findmnt --noheadings --output SOURCE --mountpoint "$point") || exit 0
        if [ "${found%/}" != "${source%/}" ] && ! [ "$point" -ef "$source" ]; then
            echo "$found is mounted at $point. Unmount it, or correct the inventory." >&2
            exit 1
        fi
      changed_when: false
      when: not ward_share.has_line

    - name: Add the share to /etc/fstab
      ansible.builtin.lineinfile:
        path: /etc/fstab
        regexp: ^[^#\s]+\s+{{ ward_share.point | regex_escape }}\s
        line: "{{ ward_found | ward_fstab_line(ward_options, ward_site, ward_share.name) }}"
      # The options may have a password.
      no_log: true

    - name: Write the timer that mounts a share which comes up late
      ansible.builtin.template:
        src: ward-mount.timer.j2
        dest: /etc/systemd/system/{{ ward_share.timer }}
        mode: "0644"

- name: Mount the share, and create its folders
  ansible.builtin.shell: "{{ lookup('template', 'mount.sh.j2') }}" # noqa: command-instead-of-shell
  # Otherwise one host may find a folder to which another has not yet given its owner.
  throttle: 1
  changed_when: true
