# The cluster of docs/tutorial.md: a primary, three standbys, an observer, a proxy.
#
#   make static    # only in a checkout
#   docker compose -f deploy/docker-compose.ha-cluster.yml up -d --build
#
# The password and the cluster secret in this file are public, so the ports are published on
# loopback only. With HA_FAILOVER=auto, a standby is promoted when the primary fails.

x-node: &node
  image: helios:local
  build: {context: .., dockerfile: deploy/Dockerfile}
  read_only: true
  cap_drop: [ALL]
  stop_grace_period: 30s
  healthcheck: {test: [CMD, /helios, health], interval: 2s, timeout: 6s, retries: 30}

x-environment: &environment
  HELIOS_DATA_DIR: /data
  HELIOS_MEMORY: 512MB
  HELIOS_OBSERVERS: observer:7000
  HELIOS_CLUSTER_SECRET: for-the-tutorial-alone-5b1f9c70e2
  HELIOS_PASSWORD: helios
  HELIOS_DATABASE: heliosdb
  HELIOS_LISTEN: 0.0.0.0:5432
  HELIOS_HA_BIND: 0.0.0.0:5433
  HELIOS_HTTP: 0.0.0.0:8080
  HELIOS_HTTP_ALLOW: 172.16.0.0/12,192.168.0.0/16 # requests to published ports come from Docker's networks
  HA_FAILOVER: ${HA_FAILOVER:-manual}
  HELIOS_HA_PROFILE: ${HA_PROFILE:-default}

services:
  primary:
    <<: *node
    container_name: heliosdb-primary
    hostname: primary
    command: server --ha-mode primary --node-id primary
    environment: {<<: *environment, HA_SYNC_MODE: sync}
    ports: ["127.0.0.1:15432:5432", "127.0.0.1:15433:5433", "127.0.0.1:18080:8080"]
    volumes: ["primary:/data"]
    depends_on: [observer]

  standby-sync:
    <<: *node
    container_name: heliosdb-standby-sync
    hostname: standby-sync
    command: server --ha-mode standby --node-id standby-sync --ha-primary primary:5433
    environment: {<<: *environment, HA_SYNC_MODE: sync}
    ports: ["127.0.0.1:15442:5432", "127.0.0.1:15443:5433", "127.0.0.1:18081:8080"]
    volumes: ["standby-sync:/data"]
    depends_on: [observer]

  standby-semisync:
    <<: *node
    container_name: heliosdb-standby-semisync
    hostname: standby-semisync
    command: server --ha-mode standby --node-id standby-semisync --ha-primary primary:5433
    environment: {<<: *environment, HA_SYNC_MODE: semi-sync}
    ports: ["127.0.0.1:15452:5432", "127.0.0.1:15453:5433", "127.0.0.1:18082:8080"]
    volumes: ["standby-semisync:/data"]
    depends_on: [observer]

  standby-async:
    <<: *node
    container_name: heliosdb-standby-async
    hostname: standby-async
    command: server --ha-mode standby --node-id standby-async --ha-primary primary:5433
    environment: {<<: *environment, HA_SYNC_MODE: async}
    ports: ["127.0.0.1:15462:5432", "127.0.0.1:15463:5433", "127.0.0.1:18084:8080"]
    volumes: ["standby-async:/data"]
    depends_on: [observer]

  observer:
    <<: *node
    container_name: heliosdb-observer
    hostname: observer
    command: server --ha-mode observer --node-id observer
    environment: {<<: *environment, HELIOS_HA_BIND: "0.0.0.0:7000", HELIOS_OBSERVERS: ""}
    ports: ["127.0.0.1:18083:8080"]
    volumes: ["observer:/data"]
    healthcheck: {disable: true}

  proxy:
    <<: *node
    container_name: heliosdb-proxy
    hostname: proxy
    command: proxy --log-level debug
    environment: {<<: *environment, HELIOS_ADMIN: "0.0.0.0:9090"}
    ports: ["127.0.0.1:15400:5432", "127.0.0.1:19090:9090"]
    volumes: ["proxy:/data"]
    depends_on: [observer]
    healthcheck: {test: [CMD, /helios, health, "http://127.0.0.1:9090/ready"], interval: 2s, timeout: 6s, retries: 30}

volumes: {primary: {}, standby-sync: {}, standby-semisync: {}, standby-async: {}, observer: {}, proxy: {}}
