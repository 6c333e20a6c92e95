global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: stakehold
    static_configs:
      # Each node's listen.metrics. The API's port would leave out the business figures.
      - targets: ["n1:8090", "n2:8090", "n3:8090"]
