# The inventory must set `mucura_site`, the name of the site, and `mucura_drives`. That lists one directory for each disk,
# directly below its mount point. On a running node, run `mucuractl drive add` before you list a new one.
# Paths on the control machine are relative to the playbook, and files there may be encrypted with ansible-vault.

# The package. By default it is the one beside the playbook or, in a checkout, the newest in its top directory.
mucura_package: >-
  {{ (query('fileglob', playbook_dir ~ '/' ~ mucura_system.package)
  or query('fileglob', playbook_dir ~ '/../../' ~ mucura_system.package)) | sort | last }}
# The IPv4 address at which the other machines reach this one.
mucura_address: "{{ ansible_host }}"
# What carries shards between the nodes: quic, or tcp, which needs less CPU time and also uses TCP port 7400.
mucura_shard_transport: quic
# More keys of docs/reference/configuration.md, by section: {s3: {region: eu-west-1}}. Other keys are removed from a node's file.
mucura_settings: {}
# Files that these keys refer to, such as a mail password. They are copied into the node directory.
mucura_node_files: []
# Variables for the node's process, such as HTTPS_PROXY.
mucura_environment: {}
# The directories of back ends. The unit lets the node write there, and starts it even while they are not mounted.
mucura_backend_dirs: []

# The certificate for S3 and the console, its intermediate certificates and its key. Without them, there is only S3 over HTTP.
mucura_https_files: []
# The two names in that certificate. They lead to the load balancers or, without any, to the nodes.
mucura_s3_name: ""
mucura_console_name: ""
# A private CA, which the load balancers expect of the nodes, and which the nodes trust for outbound connections.
mucura_ca_file: ""
# Where the load balancers listen. "::" is all addresses of IPv6 and IPv4, and "" those of IPv4.
mucura_proxy_bind: "::"

# The name of the grid port, if there is to be one, and its host certificate and key.
mucura_grid_name: ""
mucura_grid_files: "{{ mucura_https_files }}"
# The packages with the CAs, fetch-crl and .lsc files. On AlmaLinux, they come from the repositories of EGI, EPEL and WLCG.
mucura_grid_packages: []
# A directory that is copied to /etc/grid-security, with `vomsdir` and any further `certificates`.
mucura_grid_security_dir: ""

# The networks of operators and Prometheus. If there are any, a firewall restricts the node's ports. It leaves other ports alone.
# Without any, you must open the ports of the nodes in firewalld yourself.
mucura_admin_networks: []

# A settings file for `mucuractl apply`. The files that it refers to must be beside or below it.
mucura_site_file: ""
# Where the three key files of the site and a profile for mucuractl are saved on the control machine.
mucura_kept_dir: ""
# Where the machines of the group mucura_backup store their daily backups, and how many.
mucura_backup_dir: /var/lib/mucura-backup
mucura_backup_count: 14
