# The router's cluster file in docker-compose.sharded.yml. Shard 4 is not listed: a shard that is
# added later registers with the observers.
cluster: helios
listen: 0.0.0.0:5432
http: 0.0.0.0:8080
observers: ["o1:7400", "o2:7400", "o3:7400"]
default_strategy: auto # tables stay together on one shard until they grow
strict_zones: true
shards:
  - id: 1
    nodes:
      - {id: s1a, sql: "s1a:5432", native: "s1a:5433"}
      - {id: s1b, sql: "s1b:5432", native: "s1b:5433"}
  - id: 2
    nodes:
      - {id: s2a, sql: "s2a:5432", native: "s2a:5433"}
      - {id: s2b, sql: "s2b:5432", native: "s2b:5433"}
  - id: 3
    nodes:
      - {id: s3a, sql: "s3a:5432", native: "s3a:5433"}
      - {id: s3b, sql: "s3b:5432", native: "s3b:5433"}
