global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [rules.yml]
alerting:
  alertmanagers: [{static_configs: [{targets: ["alertmanager:9093"]}]}]
scrape_configs:
  - job_name: chunker
    dns_sd_configs: [{names: [chunker-pods.web-service.svc.cluster.local], type: A, port: 8080, refresh_interval: 15s}]
  - job_name: alertmanager
    static_configs: [{targets: ["alertmanager:9093"]}]
