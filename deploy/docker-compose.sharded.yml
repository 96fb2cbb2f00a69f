# A sharded cluster: a router, three shards of a primary and a standby each, and three observers.
# The profile shard4 adds a fourth pair to reshard onto. See docs/install.md.
#
#   make static    # only in a checkout
#   export HELIOS_CLUSTER_SECRET=$(openssl rand -hex 24) HELIOS_PASSWORD=$(openssl rand -hex 12)
#   docker compose -p helios-sharded -f deploy/docker-compose.sharded.yml up -d --build

x-process: &process
  image: ${HELIOS_IMAGE:-helios:local}
  build: {context: .., dockerfile: deploy/Dockerfile}
  read_only: true
  cap_drop: [ALL]
  restart: on-failure # a process exits if it waits too long for the others
  stop_grace_period: 30s
  healthcheck: {test: [CMD, /helios, health], interval: 5s, timeout: 6s, retries: 30}

x-environment: &environment
  HELIOS_CLUSTER_SECRET: ${HELIOS_CLUSTER_SECRET:?set it to at least 20 random characters}
  HELIOS_DATA_DIR: /data
  HELIOS_OBSERVERS: o1:7400,o2:7400,o3:7400
  HELIOS_HTTP: 0.0.0.0:8080

x-observer: &observer
  <<: *process
  environment: {<<: *environment, HELIOS_HA_BIND: "0.0.0.0:7400", HELIOS_MEMORY: 256MB}

x-node: &node
  <<: *process
  environment:
    <<: *environment
    HELIOS_PASSWORD: ${HELIOS_PASSWORD:?set it to the initial password of user helios}
    HELIOS_LISTEN: 0.0.0.0:5432
    HELIOS_HA_BIND: 0.0.0.0:5433
    HELIOS_MEMORY: ${HELIOS_NODE_MEMORY:-1GB}
    HELIOS_HA_PROFILE: ${HELIOS_HA_PROFILE:-default}
  depends_on: [o1, o2, o3]

services:
  router:
    <<: *process
    hostname: router
    command: router --config /cluster.yaml
    environment: {<<: *environment, HELIOS_MEMORY: 512MB}
    ports: ["${HELIOS_PUBLISH:-127.0.0.1:7409}:5432"]
    volumes: ["router:/data", "./sharded-cluster.yaml:/cluster.yaml:ro"]
    depends_on: [s1a, s1b, s2a, s2b, s3a, s3b]

  o1:
    <<: *observer
    hostname: o1
    command: server --ha-mode observer --node-id o1
    volumes: ["o1:/data"]

  o2:
    <<: *observer
    hostname: o2
    command: server --ha-mode observer --node-id o2
    volumes: ["o2:/data"]

  o3:
    <<: *observer
    hostname: o3
    command: server --ha-mode observer --node-id o3
    volumes: ["o3:/data"]

  s1a:
    <<: *node
    hostname: s1a
    command: server --ha-mode primary --node-id s1a --shard 1
    volumes: ["s1a:/data"]

  s1b:
    <<: *node
    hostname: s1b
    command: server --ha-mode standby --node-id s1b --shard 1
    volumes: ["s1b:/data"]

  s2a:
    <<: *node
    hostname: s2a
    command: server --ha-mode primary --node-id s2a --shard 2
    volumes: ["s2a:/data"]

  s2b:
    <<: *node
    hostname: s2b
    command: server --ha-mode standby --node-id s2b --shard 2
    volumes: ["s2b:/data"]

  s3a:
    <<: *node
    hostname: s3a
    command: server --ha-mode primary --node-id s3a --shard 3
    volumes: ["s3a:/data"]

  s3b:
    <<: *node
    hostname: s3b
    command: server --ha-mode standby --node-id s3b --shard 3
    volumes: ["s3b:/data"]

  s4a:
    <<: *node
    hostname: s4a
    command: server --ha-mode primary --node-id s4a --shard 4
    volumes: ["s4a:/data"]
    profiles: [shard4]

  s4b:
    <<: *node
    hostname: s4b
    command: server --ha-mode standby --node-id s4b --shard 4
    volumes: ["s4b:/data"]
    profiles: [shard4]

volumes: {router: {}, o1: {}, o2: {}, o3: {}, s1a: {}, s1b: {}, s2a: {}, s2b: {}, s3a: {}, s3b: {}, s4a: {}, s4b: {}}
