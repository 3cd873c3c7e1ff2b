- name: Install the CAs and fetch-crl
  ansible.builtin.include_tasks: system_packages.yml
  vars: {mucura_system_packages: "{{ mucura_grid_packages }}"}
  when: mucura_grid_packages is truthy

- name: Create the directories of the grid
  ansible.builtin.file:
    path: /etc/grid-security/{{ item }}
    state: directory
    mode: "0755"
  loop: [certificates, vomsdir]

- name: Copy the site's own CAs and .lsc files
  ansible.builtin.copy:
    src: "{{ mucura_grid_security_dir }}/"
    dest: /etc/grid-security/
    mode: "0644"
    directory_mode: "0755"
  when: mucura_grid_security_dir is truthy

- name: Fetch the CRLs regularly
  ansible.builtin.systemd_service:
    name: fetch-crl.timer
    enabled: true
    state: started
  when: "'fetch-crl' in mucura_grid_packages"
  ignore_errors: "{{ ansible_check_mode }}"
