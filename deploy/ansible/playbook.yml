# Installs and updates a site, as docs/operators/production.md describes:
#   ansible-playbook --inventory inventory.yml playbook.yml
# With --check --diff, it only shows what it would change.
- name: Configure the firewalls of all nodes before a new node joins
  hosts: mucura
  become: true
  gather_subset: [min]
  any_errors_fatal: true
  tasks:
    - name: Run firewall.yml of the role
      ansible.builtin.import_role: {name: mucura, tasks_from: firewall}

- name: Run a node on each machine
  hosts: mucura
  become: true
  gather_facts: false
  # The next machine follows when the site is healthy again.
  serial: 1
  roles: [mucura]

- name: Configure the site
  hosts: mucura[0]
  become: true
  gather_facts: false
  tasks:
    - name: Run site.yml of the role
      ansible.builtin.import_role: {name: mucura, tasks_from: site}

- name: Run the load balancers
  hosts: mucura_proxy
  become: true
  gather_subset: [min]
  serial: 1
  tasks:
    - name: Run proxy.yml of the role
      ansible.builtin.import_role: {name: mucura, tasks_from: proxy}

- name: Schedule metadata backups
  hosts: mucura_backup
  become: true
  gather_subset: [min]
  tasks:
    - name: Run backup.yml of the role
      ansible.builtin.import_role: {name: mucura, tasks_from: backup}
