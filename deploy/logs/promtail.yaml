# Ships Ekiden's container logs to Loki with Promtail.
# Run it on each node as root, because only root can read the log directories and Docker's files.
server: { http_listen_port: 9080 }
positions: { filename: /var/lib/promtail/positions.yaml }
clients:
  - url: http://loki.example:3100/loki/api/v1/push
scrape_configs:
  - job_name: ekiden
    static_configs:
      - targets: [localhost]
        labels: { __path__: /var/lib/ekiden/agent/logs/*/*.log }
    pipeline_stages:
      # Parses Docker's json-file log format.
      - docker: {}
      - regex:
          source: filename
          expression: '/(?P<path>[^/]+)/(?P<instance>[^/]+)\.log$'
      - template: { source: app, template: '/{{ .path | replace "_" "/" }}' }
      - labels: { app: }
      - structured_metadata: { instance: }
      - labeldrop: [filename]
