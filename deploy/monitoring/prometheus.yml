# Scrapes the cluster of deploy/example. Observers export no metrics; routers report on them.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: helios
    static_configs:
      - targets:
          - 127.0.0.1:7408 # router
          - 127.0.0.1:7412 # s1a
          - 127.0.0.1:7417 # s1b
          - 127.0.0.1:7422 # s2a
          - 127.0.0.1:7427 # s2b
          - 127.0.0.1:7432 # s3a
          - 127.0.0.1:7437 # s3b
