- name: List the installed packages
  ansible.builtin.package_facts:
  # This needs python3-apt, which the next task installs if it is missing.
  failed_when: false

- name: Install {{ mucura_system_packages | join(', ') }}
  ansible.builtin.package:
    name: "{{ mucura_system_packages }}"
    update_cache: true
  when: mucura_system_packages is not subset(ansible_facts.packages | default({}) | list)
  # A new machine has no package lists until the first real run.
  ignore_errors: "{{ ansible_check_mode }}"
