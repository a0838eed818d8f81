# Prometheus for docker/compose.yaml: one relay, and its alerts.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files:
  - /etc/prometheus/outrider-alerts.yaml
scrape_configs:
  - job_name: outrider
    authorization:
      credentials_file: /run/secrets/http_token
    static_configs:
      - targets: ["relay:9640"]
