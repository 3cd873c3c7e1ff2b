# Only the node that has created or last rotated the CA has its key.
- name: Look for the key of the CA
  ansible.builtin.stat:
    path: /srv/mucura/recovery.pem
  delegate_to: "{{ item }}"
  loop: "{{ groups.mucura }}"
  register: mucura_ca_keys

- name: Choose the newest
  ansible.builtin.set_fact:
    mucura_ca_nodes: "{{ mucura_ca_keys.results | selectattr('stat.exists') | sort(attribute='stat.mtime') | map(attribute='item') | list }}"

- name: Check that a node or the control machine has it
  ansible.builtin.assert:
    that: mucura_ca_nodes is truthy or ([playbook_dir, mucura_kept_dir, 'recovery.pem'] | path_join) is file
    fail_msg: No node has recovery.pem, without which no backup can be restored. Copy it into {{ mucura_kept_dir }}, or rotate the CA.
    quiet: true

- name: Read the key files
  ansible.builtin.slurp:
    src: /srv/mucura/{{ item }}
  delegate_to: "{{ ([inventory_hostname] + mucura_ca_nodes) | last }}"
  loop: "{{ ['root.key', 'site.key'] + (['recovery.pem'] if mucura_ca_nodes else []) }}"
  register: mucura_keys
  no_log: true

- name: Store them on the control machine
  delegate_to: localhost
  become: false
  vars:
    mucura_kept_path: "{{ [playbook_dir, mucura_kept_dir] | path_join }}"
    mucura_root_key: "{{ (mucura_keys.results[0].content | b64decode).splitlines() }}"
  block:
    - name: Create their directory
      ansible.builtin.file:
        path: "{{ mucura_kept_path }}"
        state: directory
        mode: "0700"

    - name: Write the key files, and keep their earlier versions
      ansible.builtin.copy:
        content: "{{ item.content | b64decode }}"
        dest: "{{ mucura_kept_path }}/{{ item.item }}"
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
