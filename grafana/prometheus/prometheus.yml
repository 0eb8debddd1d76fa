global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [rules/*.yml]
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["localhost:9393"]
scrape_configs:
  - job_name: pegel
    static_configs:
      - targets: ["localhost:9098", "localhost:9099", "localhost:9100"]
        labels: {cluster: local}
  # Up while `pegel bench` runs.
  - job_name: pegel-bench
    static_configs:
      - targets: ["localhost:9310"]
        labels: {cluster: local}
    scrape_interval: 1s
