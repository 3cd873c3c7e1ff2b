- name: Set the size of network buffers
  ansible.builtin.command: sysctl --ignore --load=/usr/lib/sysctl.d/90-mucura.conf
  changed_when: true

# A node that has just been started already has the change.
- name: Wait until the site tolerates a restart
  ansible.builtin.include_tasks: wait.yml
  listen: Node changed
  when: mucura_start is not changed

- name: Restart the node
  ansible.builtin.systemd_service:
    name: mucura
    state: restarted
  listen: Node changed
  when: mucura_start is not changed

- name: Load the firewall rules
  ansible.builtin.systemd_service:
    name: mucura-firewall
    state: reloaded
  when: not ansible_check_mode

- name: Reload HAProxy
  ansible.builtin.systemd_service:
    name: haproxy
    state: reloaded
  when: not ansible_check_mode
