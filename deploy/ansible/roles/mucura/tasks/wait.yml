- name: Wait until the node is ready
  ansible.builtin.uri:
    url: http://{{ mucura_address }}:9401/health/ready
    use_proxy: false
  register: mucura_ready
  until: mucura_ready.status == 200
  retries: 120
  delay: 1
  when: not ansible_check_mode

- name: Wait until all nodes are up and no data is degraded
  ansible.builtin.shell: "{{ mucura_ctl }} status --json" # noqa: command-instead-of-shell
  changed_when: false
  register: mucura_status
  until: >-
    mucura_status.rc == 0 and (mucura_status.stdout | from_json).stripes_at_risk == 0
    and (mucura_status.stdout | from_json).nodes | rejectattr('state', 'eq', 'up') | length == 0
  retries: 720
  delay: 5
  when: not ansible_check_mode
