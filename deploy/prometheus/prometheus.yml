# Prometheus configuration with static targets. Copy it and alerts.yml to /etc/prometheus, and replace the addresses with
# your own. To discover targets through Consul, use consul.yml instead.
# `ekiden cluster prometheus` prints such a file for your cluster.
#
# Keep the job names: alerts.yml and the dashboards in deploy/grafana depend on them.

global:
  # Agents sample every five seconds. The dashboards and alerts need at least two scrapes per minute.
  scrape_interval: 15s

rule_files:
  - alerts.yml

# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["10.0.0.30:9093"]

scrape_configs:
  # Servers, at their `listen` address in server.toml. On any address other than loopback, the API defaults to TLS and
  # requires a token. Create these two files and uncomment the three settings below:
  #   ekiden server ca > /etc/prometheus/ekiden-ca.pem
  #   ekiden token create prometheus --role viewer > /etc/prometheus/ekiden-token
  - job_name: ekiden-members
    # scheme: https
    # tls_config: { ca_file: ekiden-ca.pem }
    # authorization: { credentials_file: ekiden-token }
    static_configs:
      - targets: ["10.0.0.1:8080", "10.0.0.2:8080", "10.0.0.3:8080"]

  # Agents, at their `listen` address in agent.toml.
  - job_name: ekiden-agents
    static_configs:
      - targets: ["10.0.0.11:9480", "10.0.0.12:9480"]

  # Gateways, at their `metrics_listen` address in gateway.toml.
  - job_name: ekiden-gateways
    static_configs:
      - targets: ["10.0.0.11:4804", "10.0.0.12:4804"]

  # Scrapes /metrics on every port of apps that have the label `"prometheus": "true"`.
  # - job_name: apps
  #   marathon_sd_configs:
  #     - servers: ["https://10.0.0.1:8080", "https://10.0.0.2:8080", "https://10.0.0.3:8080"]
  #       tls_config: { ca_file: ekiden-ca.pem }
  #       authorization: { credentials_file: ekiden-token }
  #   relabel_configs:
  #     - source_labels: [__meta_marathon_app_label_prometheus]
  #       regex: "true"
  #       action: keep
  #     - source_labels: [__meta_marathon_app]
  #       target_label: app
