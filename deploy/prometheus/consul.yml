# Prometheus configuration that discovers servers, agents, gateways and apps through Consul. Copy it and alerts.yml to
# /etc/prometheus.
#
# Register the services in consul/: copy ekiden-member.json to /etc/consul.d on each server, and ekiden-agent.json and
# ekiden-gateway.json on each node. Set each port to the one that serves metrics, and run `consul reload`.
#
# Debian's Prometheus package is built without Consul discovery; use the build from prometheus.io.

global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Set `scheme`, `tls_config` and `authorization` as in prometheus.yml.
  - job_name: ekiden-members
    consul_sd_configs:
      - server: 127.0.0.1:8500
        services: [ekiden-member]

  - job_name: ekiden-agents
    consul_sd_configs:
      - server: 127.0.0.1:8500
        services: [ekiden-agent]

  - job_name: ekiden-gateways
    consul_sd_configs:
      - server: 127.0.0.1:8500
        services: [ekiden-gateway]

  # Scrapes every port of apps that have the label `"prometheus": "tag"`. For per-port tags, see docs/how-to/consul.md.
  - job_name: apps
    consul_sd_configs:
      - server: 127.0.0.1:8500
        tags: [prometheus]
    relabel_configs:
      - source_labels: [__meta_consul_service_metadata_ekiden_app]
        target_label: app
      - source_labels: [__meta_consul_service_metadata_ekiden_node]
        target_label: node
