- name: Read the fingerprint of the machine
  ansible.builtin.command: runuser -u mucura -- mucura fingerprint --dir /srv/mucura
  changed_when: false
  register: mucura_fingerprint

- name: Create a join token for this machine
  ansible.builtin.command: mucura join-token --config /srv/mucura/mucura.toml --machine {{ mucura_fingerprint.stdout }}
  delegate_to: "{{ mucura_nodes | first }}"
  changed_when: false
  no_log: true
  register: mucura_token

- name: Join with the token
  ansible.builtin.command:
    argv: "{{ ['runuser', '-u', 'mucura', '--', 'mucura', 'join'] + mucura_new_node }}"
    creates: /srv/mucura/node.toml
  environment:
    MUCURA_JOIN_TOKEN: "{{ mucura_token.stdout }}"
