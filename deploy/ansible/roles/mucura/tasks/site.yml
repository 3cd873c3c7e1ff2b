- name: Check whether the site exists, which in check mode it may not
  ansible.builtin.stat:
    path: /srv/mucura/node.toml
  register: mucura_first_node

- name: Save the key files
  ansible.builtin.include_tasks: kept.yml
  when: mucura_kept_dir is truthy and mucura_first_node.stat.exists

- name: Apply the settings file
  ansible.builtin.include_tasks: apply.yml
  when: mucura_site_file is truthy and mucura_first_node.stat.exists
