- name: Check that the disks are mounted
  ansible.builtin.command: mountpoint {{ item | dirname }}
  loop: "{{ mucura_drives }}"
  changed_when: false
  check_mode: false

- name: Create the directories of the drives
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    owner: mucura
    group: mucura
    mode: "0700"
  loop: "{{ mucura_drives }}"

# All machines must respond, or a new first machine could create a second site.
- name: Find the nodes of the site
  ansible.builtin.stat:
    path: /srv/mucura/node.toml
  delegate_to: "{{ item }}"
  loop: "{{ groups.mucura }}"
  register: mucura_memberships

- name: Create the site
  ansible.builtin.command:
    argv: "{{ ['runuser', '-u', 'mucura', '--', 'mucura', 'init', '--site', mucura_site] + mucura_new_node }}"
    creates: /srv/mucura/node.toml
  when: not mucura_nodes and (not ansible_check_mode or inventory_hostname == ansible_play_hosts_all[0])

- name: Join the site
  ansible.builtin.include_tasks: join.yml
  when: mucura_nodes | length > 0 and not ansible_check_mode
