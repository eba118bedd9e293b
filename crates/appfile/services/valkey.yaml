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
  user: "999"
  run: |
    server=valkey-server
    . ./redis-run.sh
  drainTimeout: 2s
  taskKillGracePeriodSeconds: 60
  health: { command: valkey-cli ping | grep -q PONG, interval: 10s, timeout: 10s, delay: 1s, grace: 30m, maxFailures: 30 }
