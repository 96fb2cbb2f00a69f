# A primary with one standby. The primary runs the control store itself, so there is no automatic
# failover: while the primary is down, the standby serves reads and waits for it.
#
#   make static    # only in a checkout
#   printf 'HELIOS_CLUSTER_SECRET=%s\nHELIOS_PASSWORD=%s\n' $(openssl rand -hex 24) $(openssl rand -hex 8) > deploy/pair/.env
#   cd deploy/pair && docker compose up -d --build

x-node: &node
  image: helios:local
  build: {context: ../.., dockerfile: deploy/Dockerfile}
  stop_grace_period: 30s
  healthcheck: {test: [CMD, /helios, health], interval: 2s, timeout: 6s, retries: 30}

x-environment: &environment
  HELIOS_DATA_DIR: /data
  HELIOS_MEMORY: ${HELIOS_NODE_MEMORY:-1GB}
  HELIOS_LISTEN: 0.0.0.0:5432
  HELIOS_HA_BIND: 0.0.0.0:5433
  HELIOS_HTTP: 0.0.0.0:8080
  HELIOS_CLUSTER_SECRET: ${HELIOS_CLUSTER_SECRET:?set it to at least 20 random characters}
  HELIOS_PASSWORD: ${HELIOS_PASSWORD:?set it to the initial password of user helios}

services:
  primary:
    <<: *node
    hostname: primary
    command: server --ha-mode primary
    ports: ["5432:5432", "5433:5433"]
    environment: {<<: *environment, HA_SYNC_MODE: synchronous}
    volumes: ["primary:/data"]

  standby:
    <<: *node
    hostname: standby
    command: server --ha-mode standby --ha-primary primary:5433
    environment: *environment
    volumes: ["standby:/data"]
    depends_on: [primary]

volumes: {primary: {}, standby: {}}
