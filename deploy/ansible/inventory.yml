# The machines of a site. roles/mucura/defaults/main.yml describes all variables. Paths are relative to the playbook.
mucura:
  hosts:
    node1: {ansible_host: 10.0.0.1}
    node2: {ansible_host: 10.0.0.2}
    node3: {ansible_host: 10.0.0.3}
mucura_proxy:
  hosts:
    front1: {ansible_host: 10.0.0.100}
# Choose a machine that is not a node.
mucura_backup:
  hosts:
    front1:

all:
  vars:
    mucura_site: lyon
    mucura_drives: [/mnt/disk1/mucura, /mnt/disk2/mucura]
    mucura_admin_networks: [10.0.0.240/28]
    mucura_site_file: site.toml
    mucura_kept_dir: secrets/kept

    mucura_s3_name: s3.lyon.example.org
    mucura_console_name: console.lyon.example.org
    mucura_https_files: [secrets/https.pem, secrets/https.key]

    # Remove these three lines if the site is not a grid storage element.
    mucura_grid_name: grid.lyon.example.org
    mucura_grid_files: [secrets/hostcert.pem, secrets/hostkey.pem]
    mucura_grid_packages: [igtf-policy-classic, fetch-crl]

    mucura_settings:
      metadata: {engine: redb}
      mail: {server: "smtp.lyon.example.org:587", from: "Storage <storage@lyon.example.org>"}
