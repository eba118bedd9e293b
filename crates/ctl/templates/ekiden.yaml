# The app file. Apply it with `ekiden deploy` and check it with `ekiden validate`. `ekiden help app-file` lists all
# settings.
[% if project %]
version: 2
# The group that contains this project's apps, databases and secrets.
project: [= project =]
[% endif %]
apps:
  [= app =]:
    # `ekiden deploy` builds this directory with Docker.
    build: .
    # A registry to push the image to. Without one, it is uploaded to the cluster.
    # image: registry.example/[= name =]
    # CPU share and memory limit per instance. `ekiden top` shows the actual usage.
    cpus: 0.1
    mem: 128MiB
[% if template == "worker" %]
    instances: 1
    # Replace the worker if it completes no work for a minute.
    health: { command: "find /tmp/alive -mmin -1 | grep -q .", interval: 10s, grace: 1m }
[% else %]
    instances: 2
    # The container port.
    ports: { http: 8080 }
    # The public host name. This one works with `ekiden dev`; set your own for other environments.
    ingress: [= name =].localhost
    # An instance is healthy and discoverable while this check passes.
    health: { http: /healthz, interval: 10s, timeout: 2s, grace: 30s }
[% endif %]
    # A database and a cache. The app gets DATABASE_URL and REDIS_URL.
    # use: { db: postgres:17, cache: redis:7 }
    # Roll back automatically if a new version does not become healthy in time.
    update: { deadline: 5m, autoRollback: true }

# Overrides per environment. Select one with `ekiden deploy --env production`.
environments:
  production: { apps: { [= app =]: { instances: 3 } } }
