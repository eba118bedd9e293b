# Generated from compose.yaml by `ekiden init --from`. Deploy it with `ekiden deploy --wait`. See `ekiden help
# app-file` for all keys.
#
# Set its secrets before the first deployment:
#   ekiden secret import --from compose.yaml

version: 2
project: shop
defaults:
  # As in Compose, containers get neither HOST nor PORT.
  runtimeEnv: none
  # The memory to reserve. Use `ekiden top` to see actual usage.
  mem: 128MiB
  # The apps reach each other by name, over TCP, through the gateway. `ekiden dev` includes it; in a cluster, run
  # `ekiden gateway` on every node.
  requireServiceNames: true

apps:
  web:
    # `ekiden deploy` builds it, and pushes it if `image` names a registry or else uploads it to the cluster.
    build: '.'
    instances: 2
    cpus: 0.5
    mem: 256MiB
    # Only one replica on a node can have port 8080, so the app gets a free host port, which `ekiden app show`
    # prints; for a stable address, add `ingress` or set `host`.
    ports:
      http: {port: 3000, host: 0}
    env:
      DATABASE_URL: {secret: database-url}
      REDIS_HOST: cache
      LOG_LEVEL: info
    dependencies: [db]
    startsAfter: cache
    secrets:
      database-url: {source: shop/database-url}

  worker:
    image: registry.example/shop:7
    run: [node, worker.js, --queue, a b]
    resourceLimits: {mem: unlimited}
    startsAfter: db,cache
    container:
      docker:
        parameters:
        - {key: hostname, value: worker}

  db:
    image: postgres:17
    resourceLimits: {mem: unlimited}
    health:
      command: pg_isready -U app
      interval: 5s
      timeout: 3s
      grace: 5m
      maxFailures: 0
    routeUnhealthy: true
    env:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: {secret: db-password}
    # `db-data` is a new volume on one node, which reserves its size; the app is then tied to that node.
    volumes:
      db-data: {path: /var/lib/postgresql/data, size: 1GiB}
    container:
      docker:
        parameters:
        - {key: hostname, value: db}
    secrets:
      db-password: {source: shop/db-password}

  cache:
    image: redis:8-alpine
    resourceLimits: {mem: unlimited}
    ports: {port-6379: 6379}
    container:
      docker:
        parameters:
        - {key: hostname, value: cache}
