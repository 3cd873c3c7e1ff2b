- name: List the open ports, if firewalld is running
  ansible.builtin.command: firewall-cmd --list-ports
  register: mucura_firewalld
  changed_when: false
  failed_when: false
  check_mode: false

- name: Open the missing ports
  ansible.builtin.shell: firewall-cmd --permanent --add-port={{ item }} && firewall-cmd --add-port={{ item }}
  loop: "{{ mucura_ports | difference(mucura_firewalld.stdout.split()) if mucura_firewalld.rc == 0 else [] }}"
  changed_when: true
