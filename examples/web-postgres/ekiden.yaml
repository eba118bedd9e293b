project: notes

defaults:
  cpus: 0.1
  mem: 256MiB

# The settings that the web app, the worker and the nightly job share. They reach `db` and `redis` by name, so
# those publish no port.
x-app: &app
  build: .
  secrets: { password: { source: notes/db-password } }
  env:
    PGHOST: db
    PGUSER: notes
    PGDATABASE: notes
    PGPASSWORD: { secret: password }
    REDIS_URL: redis://redis
  dependencies: [db, redis]

apps:
  web:
    <<: *app
    instances: 2
    ports: { http: 8000 }
    ingress: notes.localhost
    health: { http: /healthz, interval: 5s, delay: 1s }
    # Runs before the first instance of each new version. If it fails, the old version keeps running.
    release: [python, migrate.py]

  worker:
    <<: *app
    run: [python, worker.py]

  report:
    <<: *app
    run: [python, report.py]
    job: { schedule: "30 3 * * *" }

  db:
    image: postgres:17
    mem: 512MiB
    secrets: { password: { source: notes/db-password } }
    env: { POSTGRES_USER: notes, POSTGRES_DB: notes, POSTGRES_PASSWORD: { secret: password } }
    volumes: { data: { path: /var/lib/postgresql/data, size: 1GiB } }
    # The image's temporary setup server does not listen on 127.0.0.1, so these lines wait for the real one.
    health: { command: pg_isready -q -h 127.0.0.1, interval: 5s, delay: 1s }
    data:
      dump: pg_dump -U notes --format custom notes
      restore: >-
        until pg_isready -q -h 127.0.0.1; do sleep 0.2; done;
        pg_restore -U notes --clean --if-exists --single-transaction --dbname notes

  redis:
    image: redis:7
    run: [redis-server, --appendonly, "yes"]
    volumes: { data: { path: /data, size: 100MiB } }
    health: { command: redis-cli ping | grep -q PONG, interval: 5s, delay: 1s }
