mucura_nodes: "{{ mucura_memberships.results | selectattr('stat.exists') | map(attribute='item') }}"
mucura_addresses:
  mesh: "{{ mucura_address }}:7400"
  s3: "{{ mucura_address }}:9000"
  admin: "{{ mucura_address }}:9400"
  health: "{{ mucura_address }}:9401"
# What `mucura init` and `mucura join` both take.
mucura_new_node: >-
  {{ ['--name', inventory_hostname, '--dir', '/srv/mucura']
  + mucura_addresses | items | map('join', '=') | map('regex_replace', '^', '--')
  + mucura_drives | map('regex_replace', '^', '--drive=') }}
mucura_configuration:
  node: {dir: /srv/mucura}
  mesh: {listen: "{{ mucura_addresses.mesh }}"}
  s3: {listen: "{{ mucura_addresses.s3 }}"}
  admin: {listen: "{{ mucura_addresses.admin }}"}
  health: {listen: "{{ mucura_addresses.health }}"}
  storage: {drives: "{{ mucura_drives }}"}
mucura_https_configuration:
  s3:
    url: https://{{ mucura_s3_name }}{{ '' if mucura_proxy_addresses else ':9000' }}
    tls_certificate: https.pem
    tls_key: https.pem
    trusted_proxies: "{{ mucura_proxy_addresses }}"
  console:
    listen: "{{ mucura_address }}:9001"
    url: https://{{ mucura_console_name }}{{ '' if mucura_proxy_addresses else ':9001' }}
mucura_grid_configuration:
  grid:
    listen: "{{ mucura_address }}:8443"
    url: https://{{ mucura_grid_name }}:8443
    tls_certificate: grid.pem
    tls_key: grid.pem
    ca_dir: /etc/grid-security/certificates
    voms_dir: /etc/grid-security/vomsdir
mucura_whole_configuration: >-
  {{ mucura_configuration | combine(mucura_https_configuration if mucura_https_files else {},
  mucura_grid_configuration if mucura_grid_name else {},
  {'grid': {'proxy_protocol': 1}} if mucura_grid_name and mucura_proxy_addresses else {},
  {'mesh': {'shard_transport': mucura_shard_transport}} if mucura_shard_transport != 'quic' else {},
  {'node': {'extra_ca_file': 'extra-ca.pem'}} if mucura_ca_file else {},
  {'console': {'operator_networks': mucura_admin_networks}} if mucura_admin_networks else {},
  mucura_settings, recursive=true) }}

mucura_address_list: >-
  {% for host in groups.mucura + groups.mucura_proxy | default([]) + groups.mucura_backup | default([]) %}
  {{ hostvars[host].mucura_address | default(hostvars[host].ansible_host | default(host)) }}
  {% endfor %}
mucura_node_addresses: "{{ mucura_address_list.split()[: groups.mucura | length] }}"
mucura_proxy_addresses: "{{ mucura_address_list.split()[groups.mucura | length :][: groups.mucura_proxy | default([]) | length] }}"
mucura_admin_urls: "{{ mucura_node_addresses | map('regex_replace', '^', 'https://') | map('regex_replace', '$', ':9400') | list }}"
# The beginning of a shell command that runs mucuractl on a node, as the root user of the site.
mucura_ctl: >-
  { read -r _ && read -r MUCURA_ACCESS_KEY && read -r MUCURA_SECRET_KEY; } </srv/mucura/root.key;
  export MUCURA_ACCESS_KEY MUCURA_SECRET_KEY;
  mucuractl --admin {{ mucura_admin_urls | join(',') }}

mucura_systems:
  Debian: {package: "mucura_*.deb", cached: /var/cache/mucura.deb, authorities: /etc/ssl/certs/ca-certificates.crt}
  RedHat: {package: "mucura-*.rpm", cached: /var/cache/mucura.rpm, authorities: /etc/pki/tls/certs/ca-bundle.crt}
mucura_system: "{{ mucura_systems[ansible_facts.os_family] }}"
mucura_proxy_ca: "{{ '/etc/haproxy/mucura-ca.pem' if mucura_ca_file else mucura_system.authorities }}"
