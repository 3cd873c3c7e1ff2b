- name: Restrict the ports of the node
  when: mucura_admin_networks is truthy
  block:
    - name: Install nftables
      ansible.builtin.include_tasks: system_packages.yml
      vars: {mucura_system_packages: [nftables]}

    - name: Write the firewall rules
      ansible.builtin.template:
        src: firewall.nft
        dest: /etc/mucura-firewall.nft
        mode: "0644"
        validate: /usr/sbin/nft --check --file %s
      notify: Load the firewall rules

    - name: Install the unit that loads them
      ansible.builtin.copy:
        src: mucura-firewall.service
        dest: /etc/systemd/system/
        mode: "0644"
      register: mucura_firewall_unit

    - name: Start the firewall
      ansible.builtin.systemd_service:
        name: mucura-firewall
        enabled: true
        state: started
        daemon_reload: true
      when: not (ansible_check_mode and mucura_firewall_unit is changed)

    # A packet must pass both firewalld and the rules above.
    - name: Open the ports in firewalld
      ansible.builtin.include_tasks: firewalld.yml
      vars:
        mucura_link_ports: "{{ mucura_settings.sites.listen | default('') | regex_findall('[0-9]+$') | map('regex_replace', '$', '/udp') | list }}"
        mucura_ports: "{{ ['7400/udp', '7400/tcp', '8443/tcp', '9000-9001/tcp', '9400-9401/tcp'] + mucura_link_ports }}"
