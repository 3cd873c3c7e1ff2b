- name: Install HAProxy
  ansible.builtin.include_tasks: system_packages.yml
  vars: {mucura_system_packages: [haproxy, ca-certificates]}

- name: Install the certificate and the CA of the nodes
  ansible.builtin.copy:
    content: "{% for file in item.value %}{{ lookup('file', file) }}\n{% endfor %}"
    dest: /etc/haproxy/{{ item.key }}.pem
    mode: "0600"
  loop: "{{ {'mucura': mucura_https_files, 'mucura-ca': [mucura_ca_file] | select | list} | dict2items | selectattr('value') }}"
  diff: false
  notify: Reload HAProxy

- name: Configure HAProxy
  ansible.builtin.template:
    src: haproxy.cfg
    dest: /etc/haproxy/haproxy.cfg
    mode: "0644"
    backup: true
    validate: /usr/sbin/haproxy -c -f %s
  register: mucura_haproxy
  notify: Reload HAProxy

- name: Let HAProxy connect to the nodes under SELinux
  ansible.builtin.shell: |
    test "$(getsebool haproxy_connect_any)" = "haproxy_connect_any --> on" || { setsebool -P haproxy_connect_any on && echo changed; }
  register: mucura_selinux
  changed_when: mucura_selinux.stdout == 'changed'
  when: ansible_facts.selinux.status | default('') == 'enabled'

- name: Open the ports in firewalld
  ansible.builtin.include_tasks: firewalld.yml
  vars: {mucura_ports: [80/tcp, 443/tcp, 8443/tcp]}

- name: Start HAProxy
  ansible.builtin.systemd_service:
    name: haproxy
    enabled: true
    state: started
  when: not (ansible_check_mode and mucura_haproxy is changed)
