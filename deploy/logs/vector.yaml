# Ships Ekiden's container logs to Loki with Vector.
# Run it on each node as root, because only root can read the log directories and Docker's files.
sources:
  ekiden:
    type: file
    include: ["/var/lib/ekiden/agent/logs/*/*.log"]
    # Identify files by their first line, because a container's log file can reappear under a second name.
    fingerprint: { strategy: checksum, lines: 1 }

transforms:
  lines:
    type: remap
    inputs: [ekiden]
    source: |
      line = parse_json!(.message)
      path = parse_regex!(.file, r'/(?P<app>[^/]+)/(?P<instance>[^/]+)\.log$')
      . = {
        "message": replace(string!(line.log), r'\n$', ""),
        "timestamp": parse_timestamp!(line.time, "%+"),
        "stream": line.stream,
        "app": "/" + replace(path.app, "_", "/"),
        "instance": path.instance,
      }

sinks:
  loki:
    type: loki
    inputs: [lines]
    endpoint: http://loki.example:3100
    encoding: { codec: text }
    labels: { app: "{{ app }}", stream: "{{ stream }}" }
    structured_metadata: { instance: "{{ instance }}" }
