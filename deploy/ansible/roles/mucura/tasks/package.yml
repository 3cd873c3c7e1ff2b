- name: Find out the distribution
  ansible.builtin.setup:
    gather_subset: [min]
  when: ansible_facts.os_family is undefined

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ mucura_package }}"
    dest: "{{ mucura_system.cached }}"
    mode: "0644"
  register: mucura_package_copy

- name: Install the package
  when: not (ansible_check_mode and mucura_package_copy is changed)
  notify: Set the size of network buffers
  block:
    - name: Install the package with apt
      ansible.builtin.apt:
        deb: "{{ mucura_system.cached }}"
      when: ansible_facts.os_family == 'Debian'

    - name: Install the package with dnf
      ansible.builtin.dnf:
        name: "{{ mucura_system.cached }}"
        # You have built this file yourself, and it has no signature.
        disable_gpg_check: true
      when: ansible_facts.os_family == 'RedHat'
