---
# Without it, tokens and the seal would pass through temporary files. It is not in ansible.cfg,
# which counts only in the current folder.
ansible_pipelining: true
