---
# The status of a node before 0.4.0 shows backups only to operators.
- name: Wait until a verified backup has every change
  ansible.builtin.uri:
    url: http://{{ ward_ops }}/metrics
    return_content: true
    use_proxy: false
  register: ward_metrics
  until: ward_metrics.content | default('') | ward_is_backed_up
  retries: "{{ ward_wait_seconds | int // 5 }}"
  delay: 5
  # A failure would print all metrics.
  no_log: true
  ignore_errors: true

- name: Stop without a backup
  ansible.builtin.fail:
    msg: "No verified backup has every change: see `ward cluster status`. {{ ward_advice }}"
  when: ward_metrics is failed
