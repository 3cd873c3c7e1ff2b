- name: Install the trust directory of the grid
  ansible.builtin.include_tasks: grid.yml
  when: mucura_grid_name is truthy

# One file has the certificate and its key, so that the running node never reads half of a renewal.
- name: Install the certificates
  ansible.builtin.copy:
    content: "{% for file in item.value %}{{ lookup('file', file) }}\n{% endfor %}"
    dest: /srv/mucura/{{ item.key }}.pem
    backup: true
    owner: mucura
    group: mucura
    mode: "0600"
  loop: "{{ {'https': mucura_https_files, 'grid': mucura_grid_files if mucura_grid_name else []} | dict2items | selectattr('value') }}"
  diff: false

- name: Install the files that the node reads when it starts
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: /srv/mucura/{{ 'extra-ca.pem' if item == mucura_ca_file else item | basename }}
    owner: mucura
    group: mucura
    mode: "0600"
  loop: "{{ (mucura_node_files + [mucura_ca_file]) | select }}"
  diff: false
  notify: Node changed

- name: Create the directory for the unit's drop-in
  ansible.builtin.file:
    path: /etc/systemd/system/mucura.service.d
    state: directory
    mode: "0755"

- name: Write the unit's drop-in
  ansible.builtin.template:
    src: node-unit.conf
    dest: /etc/systemd/system/mucura.service.d/ansible.conf
    mode: "0644"
  notify: Node changed

- name: Write the configuration
  ansible.builtin.template:
    src: mucura.toml
    dest: /srv/mucura/mucura.toml
    owner: mucura
    group: mucura
    mode: "0600"
    validate: mucura serve --check-config --config %s
  notify: Node changed

- name: Check that the node can start with all its files
  ansible.builtin.command: mucura serve --check-config --config /srv/mucura/mucura.toml
  changed_when: false
  when: not ansible_check_mode

- name: Start the node
  ansible.builtin.systemd_service:
    name: mucura
    enabled: true
    state: started
    daemon_reload: true
  register: mucura_start

# An earlier run may have stopped between a change and the restart.
- name: Check whether the node runs the installed program and configuration
  ansible.builtin.shell: |
    set -o pipefail
    about() { systemctl show --property "$1" --value mucura; }
    cd /srv/mucura
    set -- mucura.toml /etc/systemd/system/mucura.service.d/ansible.conf {{ 'extra-ca.pem' if mucura_ca_file else '' }}
    set -- "$@" {{ mucura_node_files | map('basename') | map('quote') | join(' ') }}
    test "$(readlink "/proc/$(about MainPID)/exe")" = /usr/bin/mucura &&
        test "$(stat --format %Y "$@" | sort -n | tail -1)" -le "$(date --date "$(about ExecMainStartTimestamp)" +%s)"
  args:
    executable: /bin/bash
  check_mode: false
  register: mucura_running
  changed_when: mucura_running.rc != 0
  failed_when: false
  notify: Node changed

- name: Restart the node if necessary
  ansible.builtin.meta: flush_handlers

- name: Wait for the site
  ansible.builtin.include_tasks: wait.yml
