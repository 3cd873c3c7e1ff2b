- name: Read the key files
  ansible.builtin.slurp:
    src: "{{ item }}"
  loop: "{{ mucura_key_files.files | map(attribute='path') }}"
  register: mucura_keys
  no_log: true

- name: Store them on the control machine
  delegate_to: localhost
  become: false
  vars:
    mucura_kept_path: "{{ [playbook_dir, mucura_kept_dir] | path_join }}"
    mucura_root_key: "{{ ((mucura_keys.results | selectattr('item', 'search', 'root') | first).content | b64decode).splitlines() }}"
  block:
    - name: Create their directory
      ansible.builtin.file:
        path: "{{ mucura_kept_path }}"
        state: directory
        mode: "0700"

    - name: Write the key files, and keep their earlier versions
      ansible.builtin.copy:
        content: "{{ item.content | b64decode }}"
        dest: "{{ mucura_kept_path }}/{{ item.item | basename }}"
        mode: "0600"
        backup: true
      loop: "{{ mucura_keys.results }}"
      no_log: true

    - name: Write a profile for mucuractl
      ansible.builtin.copy:
        content: |
          admin = {{ mucura_admin_urls | to_json }}
          access_key = {{ mucura_root_key[1] | to_json }}
          secret_key = {{ mucura_root_key[2] | to_json }}
        dest: "{{ mucura_kept_path }}/profile.toml"
        mode: "0600"
      no_log: true
