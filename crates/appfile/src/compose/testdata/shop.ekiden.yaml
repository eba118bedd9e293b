# Generated from compose.yaml by `ekiden init --from`. Deploy it with `ekiden deploy --wait`. See `ekiden help
# app-file` for all keys.
#
# The apps reach each other by name, over TCP, through the gateway. `ekiden dev` includes it; in a cluster, run
# `ekiden gateway` on every node.
#
# Set its secrets before the first deployment:
#   ekiden secret import --from compose.yaml

project: shop
# The Compose file does not set these. Use `ekiden top` to see actual usage.
defaults:
  cpus: 0.1
  mem: 512MiB

apps:
  web:
    # `ekiden deploy` builds it, and pushes it if `image` names a registry; only `ekiden dev` works without one.
    build: '.'
    instances: 2
    cpus: 0.5
    mem: 256MiB
    # Compose publishes 8080; Ekiden assigns a free host port, which `ekiden app show` prints. Set `host: 8080` for
    # a fixed port, which limits the app to one instance per node.
    # Without a health check, an instance counts as healthy as soon as it starts. Add `health: { http: / }` to check
    # it first.
    ports:
      http: {port: 3000, host: 0}
    # `PORT` is set to 3000, the first container port; Compose does not set it, and Ekiden would otherwise set it to
    # the node's port.
    env:
      DATABASE_URL: {secret: database-url}
      REDIS_HOST: cache
      LOG_LEVEL: info
      PORT: "3000"
    dependencies: [db, cache]
    secrets:
      database-url: {source: shop/database-url}

  worker:
    image: registry.example/shop:7
    run: [node, worker.js, --queue, a b]
    dependencies: [db, cache]

  db:
    image: postgres:17
    health:
      command: pg_isready -U app
      interval: 5s
      timeout: 3s
      maxFailures: 10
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
    ports:
      port-6379: {port: 6379, host: false}
