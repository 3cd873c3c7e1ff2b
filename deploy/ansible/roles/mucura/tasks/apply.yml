# The files are on the node only while the command runs, also in check mode.
- name: Run mucuractl apply
  check_mode: false
  vars:
    mucura_reference: >-
      _file\s*=\s*["']([^/][^"']*)
    mucura_applied_files: "{{ [mucura_site_file | basename] + lookup('file', mucura_site_file) | regex_findall(mucura_reference) }}"
  block:
    - name: Create a private directory
      ansible.builtin.tempfile:
        path: /run
        state: directory
      register: mucura_apply_dir
      changed_when: false

    - name: Copy the settings file and the files that it refers to
      ansible.builtin.copy:
        src: "{{ [mucura_site_file | dirname, item] | path_join }}"
        dest: "{{ mucura_apply_dir.path }}/{{ item | dirname }}/"
        mode: "0600"
      loop: "{{ mucura_applied_files }}"
      # mucuractl decides whether a missing secret matters.
      when: ([playbook_dir, mucura_site_file | dirname, item] | path_join) is file
      changed_when: false
      diff: false

    - name: Apply the settings # noqa: command-instead-of-shell
      ansible.builtin.shell:
        cmd: "{{ mucura_ctl }} apply {{ mucura_applied_files[0] | quote }} {{ '--dry-run' if ansible_check_mode else '' }} </dev/null"
        chdir: "{{ mucura_apply_dir.path }}"
      register: mucura_applied
      changed_when: mucura_applied.stdout is search('(?m)^[+~]')
      failed_when: mucura_applied.rc not in [0, 3]

    - name: Show the differences
      ansible.builtin.debug:
        msg: "{{ mucura_applied.stdout_lines + mucura_applied.stderr_lines }}"
  always:
    - name: Remove the copies
      ansible.builtin.file:
        path: "{{ mucura_apply_dir.path }}"
        state: absent
      changed_when: false
      when: mucura_apply_dir.path is defined
