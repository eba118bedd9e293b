version: "17"
major: 1
image: postgres:{version}
variable: DATABASE_URL
url: postgresql://app:{password}@{host}:5432/app
connect: psql
app:
  cpus: 0.25
  mem: 512MiB
  ports: { sql: { port: 5432, host: false } }
  volumes: { data: { path: /pgdata, size: 1GiB } }
  env:
    # The image's default directory differs between major versions.
    PGDATA: /pgdata
    POSTGRES_USER: app
    POSTGRES_DB: app
    POSTGRES_PASSWORD: { secret: password }
    PGUSER: app
    PGDATABASE: app
  user: postgres
  container:
    docker:
      parameters:
        # Parallel queries and index builds work in /dev/shm. What they use counts toward `mem`.
        - { key: shm-size, value: "{mem}" }
        # Any user can create the socket here.
        - { key: tmpfs, value: "/var/run/postgresql:mode=1777" }
  run: . ./postgres-run.sh
  drainTimeout: 2s
  taskKillGracePeriodSeconds: 60
  health:
    command: . ./postgres-health.sh
    interval: 10s
    timeout: 10s
    delay: 1s
    grace: 30m
    maxFailures: 30
  data: { dump: . ./postgres-dump.sh, restore: . ./postgres-restore.sh }
replicas:
  minVersion: 13
  url: postgresql://{user}:{password}@{host}:5432/app
  readUrl: postgresql://{user}:{password}@{host}:5433/app
  command: . ./postgres-replica.sh
  app:
    run: . ./postgres-replica-run.sh
    # A standby may copy a large database for hours, and a failover replaces a primary that hangs.
    health: { command: . ./postgres-replica-health.sh, maxFailures: 0 }
