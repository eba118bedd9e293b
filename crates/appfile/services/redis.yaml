version: "7"
major: 1
image: redis:{version}
variable: REDIS_URL
url: redis://default:{password}@{host}:6379
connect: redis-cli
app:
  cpus: 0.1
  mem: 256MiB
  ports: { redis: { port: 6379, host: false } }
  # Snapshots copy this volume, which does not contain the password.
  volumes: { data: { path: /data, size: 1GiB } }
  env:
    REDISCLI_AUTH: { secret: password }
  user: redis
  run: |
    server=redis-server
    . ./redis-run.sh
  drainTimeout: 2s
  taskKillGracePeriodSeconds: 60
  health: { command: redis-cli ping | grep -q PONG, interval: 10s, timeout: 10s, delay: 1s, grace: 30m, maxFailures: 30 }
