# Scrapes a cluster that requires TLS and authentication. Fill in the hosts of your nodes, and put alerts.yml, the CA and a token
# beside this file. docs/production.md has the commands.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["localhost:9093"]

scrape_configs:
  - job_name: ticketrail
    scheme: https
    # Keep `type`: Prometheus before 2.48 has no default for it in `http_sd_configs`.
    authorization: &token {type: Bearer, credentials_file: ticketrail.token}
    tls_config: &tls {ca_file: ticketrail-ca.pem, server_name: ticketrail}
    # Each node lists all nodes, so new ones need no entry. Delete the entry of a node that you remove from the cluster:
    # Prometheus would use its last answer forever.
    http_sd_configs:
      - {url: "https://NODE_1:7600/targets", refresh_interval: 15s, authorization: *token, tls_config: *tls}
      - {url: "https://NODE_2:7600/targets", refresh_interval: 15s, authorization: *token, tls_config: *tls}
      - {url: "https://NODE_3:7600/targets", refresh_interval: 15s, authorization: *token, tls_config: *tls}
