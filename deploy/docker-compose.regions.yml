# Two regions that both take writes; deploy/regions_tutorial.sh walks through them.
#
#   make static    # only in a checkout
#   docker compose -p helios-regions -f deploy/docker-compose.regions.yml up -d --build
#
# The password and the secret in this file are public, so the ports are published on loopback only.
# The regions meet only on the network "wan": disconnecting one from it cuts them apart.

x-region: &region
  image: helios:local
  build: {context: .., dockerfile: deploy/Dockerfile}
  read_only: true
  cap_drop: [ALL]
  healthcheck: {test: [CMD, /helios, health], interval: 2s, timeout: 6s, retries: 30}
  environment:
    HELIOS_DATA_DIR: /data
    HELIOS_MEMORY: 1GB
    HELIOS_CLUSTER_SECRET: for-the-tutorial-alone-5b1f9c70e2
    HELIOS_PASSWORD: helios
    HELIOS_LISTEN: 0.0.0.0:5432
    HELIOS_HTTP: 127.0.0.1:8080
    HELIOS_URL: postgres://helios:helios@127.0.0.1/heliosdb

services:
  us-east:
    <<: *region
    hostname: us-east
    command: server --ha-mode multi-primary --ha-region us-east --ha-peers eu-west:5433
    ports: ["127.0.0.1:16432:5432"]
    volumes: ["us-east:/data"]
    networks: [us, wan]

  eu-west:
    <<: *region
    hostname: eu-west
    command: server --ha-mode multi-primary --ha-region eu-west --ha-peers us-east:5433
    ports: ["127.0.0.1:16442:5432"]
    volumes: ["eu-west:/data"]
    networks: [eu, wan]

networks:
  us:
  eu:
  wan: {internal: true}

volumes:
  us-east:
  eu-west:
