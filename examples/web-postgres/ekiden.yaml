version: 2
project: notes

defaults:
  build: .
  mem: 256MiB
  # Every app gets DATABASE_URL and REDIS_URL, with generated passwords.
  use:
    db: { type: postgres, version: 17, backup: { schedule: "0 4 * * *", keep: 7 } }
    cache: redis:7

apps:
  web:
    instances: 2
    ports: { http: 8000 }
    ingress: notes.localhost
    health: /healthz
    # Runs before each new version. If it fails, the old version keeps running.
    release: [python, migrate.py]
  worker:
    run: [python, worker.py]
  report:
    run: [python, report.py]
    job: { schedule: "30 3 * * *" }
