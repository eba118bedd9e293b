# Ships Ekiden's container logs to Loki with Fluent Bit.
# Run it on each node as root, because only root can read the log directories and Docker's files.
parsers:
  - name: ekiden
    format: json
    time_key: time
    time_format: '%Y-%m-%dT%H:%M:%S.%L%z'
  - name: ekiden-path
    format: regex
    regex: '^.*/(?<app>[^/]+)/(?<instance>[^/]+)\.log$'
pipeline:
  inputs:
    - name: tail
      path: /var/lib/ekiden/agent/logs/*/*.log
      path_key: file
      parser: ekiden
      db: /var/lib/fluent-bit/ekiden.db
      skip_long_lines: on
  filters:
    - name: parser
      match: '*'
      key_name: file
      parser: ekiden-path
      reserve_data: on
    # Turns the directory name shop_web into the app's ID, /shop/web.
    - name: lua
      match: '*'
      call: app_id
      code: |
        function app_id(tag, timestamp, record)
          record.app = "/" .. record.app:gsub("_", "/")
          return 2, timestamp, record
        end
  outputs:
    - name: loki
      match: '*'
      host: loki.example
      port: 3100
      label_keys: $app, $stream
      line_format: key_value
      drop_single_key: raw
