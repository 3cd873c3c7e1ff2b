# The whole package, because restoring a backup needs the server.
- name: Install Mucura
  ansible.builtin.import_tasks: package.yml

- name: Create the directories
  ansible.builtin.file:
    path: "{{ item.path }}"
    state: directory
    owner: "{{ item.owner }}"
    mode: "{{ item.mode }}"
  loop:
    - {path: /etc/mucura, owner: root, mode: "0755"}
    - {path: /etc/systemd/system/mucura-backup.service.d, owner: root, mode: "0755"}
    - {path: /etc/systemd/system/mucura-backup-follow.service.d, owner: root, mode: "0755"}
    - {path: "{{ mucura_backup_dir }}", owner: mucura, mode: "0700"}

- name: Write the units' drop-ins
  ansible.builtin.copy:
    content: |
      [Service]
      Environment="DIRECTORY={{ mucura_backup_dir }}" KEEP={{ mucura_backup_count }} MUCURA_ADMIN={{ mucura_admin_urls | join(',') }}
      ReadWritePaths="{{ mucura_backup_dir }}"
    dest: /etc/systemd/system/{{ item }}.service.d/ansible.conf
    mode: "0644"
  loop: [mucura-backup, mucura-backup-follow]
  register: mucura_backup_drop_ins

- name: Check whether the machine has a backup key
  ansible.builtin.stat:
    path: /etc/mucura/backup.toml
  register: mucura_backup_profile

- name: Give the machine a backup key
  when: not mucura_backup_profile.stat.exists and not ansible_check_mode
  block:
    - name: Create the key # noqa: command-instead-of-shell
      ansible.builtin.shell: "{{ mucura_ctl }} metadata backup-key {{ inventory_hostname | quote }}"
      delegate_to: "{{ groups.mucura | first }}"
      register: mucura_backup_key
      changed_when: true
      no_log: true

    - name: Store the key
      ansible.builtin.copy:
        content: "{{ mucura_backup_key.stdout }}\n"
        dest: /etc/mucura/backup.toml
        owner: mucura
        mode: "0600"
      no_log: true

- name: Look for backups
  ansible.builtin.find:
    paths: "{{ mucura_backup_dir }}"
    patterns: "*.snap"
  register: mucura_backups

- name: Make the first backup
  ansible.builtin.systemd_service:
    name: mucura-backup.service
    state: started
    daemon_reload: true
  when: mucura_backups.matched == 0 and not ansible_check_mode

- name: Start the continuous backup
  ansible.builtin.systemd_service:
    name: mucura-backup-follow.service
    enabled: true
    state: "{{ 'restarted' if mucura_backup_drop_ins.changed or not mucura_backup_profile.stat.exists else 'started' }}"
    daemon_reload: true
  when: not (ansible_check_mode and mucura_backup_drop_ins.changed)

- name: Stop the nightly backup
  ansible.builtin.systemd_service:
    name: mucura-backup.timer
    enabled: false
    state: stopped
  when: mucura_backup_profile.stat.exists or not ansible_check_mode
