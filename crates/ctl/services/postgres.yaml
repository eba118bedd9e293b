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
  drainTimeout: 2s
  taskKillGracePeriodSeconds: 60
  health:
    # The image reads the password only on an empty volume, so the first check of each container sets it, through the
    # trusted Unix socket. `\password` sends only a hash. The image's setup server does not listen on 127.0.0.1.
    command: >-
      pg_isready -q -h 127.0.0.1 && { [ -e /tmp/password-set ] ||
      { printf '%s\n' "$POSTGRES_PASSWORD" "$POSTGRES_PASSWORD" | psql -X -c '\password' && touch /tmp/password-set; }; }
    interval: 10s
    timeout: 10s
    delay: 1s
    grace: 30m
    max_failures: 30
  data:
    dump: pg_dump --format custom
    restore: >-
      until pg_isready -q -h 127.0.0.1; do sleep 0.2; done;
      pg_restore --no-owner --no-privileges --clean --if-exists --single-transaction --dbname app
