- name: Look for the key files of the site
  ansible.builtin.find:
    paths: /srv/mucura
    patterns: [recovery.pem, site.key, root.key]
  register: mucura_key_files

- name: Save the key files
  ansible.builtin.include_tasks: kept.yml
  when: mucura_kept_dir is truthy and mucura_key_files.matched > 0

- name: Apply the settings file
  ansible.builtin.include_tasks: apply.yml
  when: mucura_site_file is truthy and mucura_key_files.matched > 0
