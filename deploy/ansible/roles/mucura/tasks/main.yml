- name: Check the variables
  ansible.builtin.assert:
    that: (mucura_https_files and mucura_s3_name and mucura_console_name) is truthy
    fail_msg: HTTPS and load balancers need mucura_https_files, mucura_s3_name and mucura_console_name.
    quiet: true
  when: (mucura_https_files or mucura_console_name or mucura_proxy_addresses) is truthy

- name: Install Mucura
  ansible.builtin.import_tasks: package.yml

- name: Check whether the machine is a node
  ansible.builtin.stat:
    path: /srv/mucura/node.toml
  register: mucura_membership

- name: Create the node
  ansible.builtin.include_tasks: new_node.yml
  when: not mucura_membership.stat.exists

- name: Configure and start the node
  ansible.builtin.include_tasks: node.yml
  when: mucura_membership.stat.exists or not ansible_check_mode
