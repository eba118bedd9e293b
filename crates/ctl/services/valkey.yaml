version: "8"
major: 1
image: valkey/valkey:{version}
variable: REDIS_URL
url: redis://default:{password}@{host}:6379
connect: valkey-cli
app:
  cpus: 0.1
  mem: 256MiB
  ports: { redis: { port: 6379, host: false } }
  # Snapshots copy this volume, which does not contain the password.
  volumes: { data: { path: /data, size: 1GiB } }
  env:
    REDISCLI_AUTH: { secret: password }
  # A file keeps the password out of the process list. A third of the memory is left for rewriting the log.
  run: |
    set -e
    printf 'requirepass "%s"\n' "$(printf %s "$REDISCLI_AUTH" | sed 's/["\\]/\\&/g')" >/tmp/password.conf
    exec docker-entrypoint.sh valkey-server /tmp/password.conf --dir /data --appendonly yes \
      --maxmemory "$((${MARATHON_APP_RESOURCE_MEM%.*} * 2 / 3))mb" --maxmemory-policy "${MAXMEMORY_POLICY:-noeviction}"
  drainTimeout: 2s
  taskKillGracePeriodSeconds: 60
  health: { command: valkey-cli ping | grep -q PONG, interval: 10s, timeout: 10s, delay: 1s, grace: 30m, max_failures: 30 }
