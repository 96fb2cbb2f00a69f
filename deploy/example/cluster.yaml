# The router's cluster file for three shards on one machine. It matches the .env files beside it.
# s4a and s4b are not listed: a shard that is added later registers with the observers.
cluster: helios
listen: 127.0.0.1:7409 # SQL clients
http: 127.0.0.1:7408 # /health, /ready, /metrics
observers: [127.0.0.1:7400]
default_strategy: auto # tables stay together on one shard until they grow
strict_zones: true # refuse a row whose zone has no shard

# Used only to create the cluster. "sql" is a node's HELIOS_LISTEN, "native" its HELIOS_HA_BIND.
shards:
  - id: 1
    nodes:
      - {id: s1a, sql: "127.0.0.1:7410", native: "127.0.0.1:7411"}
      - {id: s1b, sql: "127.0.0.1:7415", native: "127.0.0.1:7416"}
  - id: 2
    nodes:
      - {id: s2a, sql: "127.0.0.1:7420", native: "127.0.0.1:7421"}
      - {id: s2b, sql: "127.0.0.1:7425", native: "127.0.0.1:7426"}
  - id: 3
    nodes:
      - {id: s3a, sql: "127.0.0.1:7430", native: "127.0.0.1:7431"}
      - {id: s3b, sql: "127.0.0.1:7435", native: "127.0.0.1:7436"}
