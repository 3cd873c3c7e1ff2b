# A site of three nodes with two drives each, on one machine. Build the image as Containerfile says. Then:
#   export MUCURA_SECRET_KEY=$(openssl rand -hex 20)
#   docker compose --file deploy/container/compose.yaml up --detach
#   docker compose --file deploy/container/compose.yaml exec node1 mucuractl status
# Keep the secret key: it is that of the root user. The machine itself needs ../sysctl/90-mucura.conf.
# The nodes serve S3 at the ports 9001, 9002 and 9003.
#
# For HTTPS and the console, put tls.crt and tls.key into the directory `secrets` beside this file, owned by the user 7400.
# Then set the addresses that users type, before `up`:
#   export MUCURA_S3_URL=https://HOST:9001 MUCURA_CONSOLE_URL=https://HOST:9443
name: mucura

x-node: &node
  image: mucura
  environment:
    MUCURA_ADMIN: https://node1:9400,https://node2:9400,https://node3:9400
    MUCURA_ACCESS_KEY: root
    MUCURA_SECRET_KEY: ${MUCURA_SECRET_KEY:?is not set}
    MUCURA_S3_URL: ${MUCURA_S3_URL:-}
    MUCURA_CONSOLE_URL: ${MUCURA_CONSOLE_URL:-}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 90s

services:
  node1:
    <<: *node
    hostname: node1
    command: sh -c "mucura-node found lyon && exec mucura-node"
    ports: ["9001:9000", "9443:9001"]
    volumes: ["node1:/srv/mucura", "node1-disk1:/mnt/disk1", "node1-disk2:/mnt/disk2", "./secrets:/etc/mucura/tls:ro"]
  node2:
    <<: *node
    hostname: node2
    ports: ["9002:9000"]
    volumes: ["node2:/srv/mucura", "node2-disk1:/mnt/disk1", "node2-disk2:/mnt/disk2", "./secrets:/etc/mucura/tls:ro"]
  node3:
    <<: *node
    hostname: node3
    ports: ["9003:9000"]
    volumes: ["node3:/srv/mucura", "node3-disk1:/mnt/disk1", "node3-disk2:/mnt/disk2", "./secrets:/etc/mucura/tls:ro"]

volumes:
  node1:
  node1-disk1:
  node1-disk2:
  node2:
  node2-disk1:
  node2-disk2:
  node3:
  node3-disk1:
  node3-disk2:
