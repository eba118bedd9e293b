# Made of compose.yaml by `ekiden init --from`. `ekiden deploy --wait` makes it so, `ekiden help app-file` lists all
# that can stand here.
#
# The apps find each other by their names, on the Docker network `shop`, as long as they are on one machine. Where
# there are several, have Docker make a network of that name before that spans them, or call an app by its name in
# Consul, such as `web-shop.service.consul`.
#
# Set its secrets before the first deployment:
#   ekiden secret import --from compose.yaml

project: shop
# Of this the compose file says nothing: `ekiden top` shows what they need.
defaults:
  cpus: 0.1
  mem: 512MiB
  network: shop

apps:
  web:
    # `docker compose build` makes it on this machine; elsewhere CI builds and pushes it, and names it by `ekiden
    # deploy --image`.
    image: shop-web
    instances: 2
    cpus: 0.5
    mem: 256MiB
    # Compose publishes 8080; here a port of the node is chosen, which `ekiden app show` says. With `host: 8080` it
    # is that one, and a node has one instance at most.
    # Without a health check an instance counts as soon as it runs: `health: { http: / }` asks it first.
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
    container:
      docker:
        parameters:
        - {key: hostname, value: web}
    secrets:
      database-url: {source: shop/database-url}

  worker:
    image: registry.example/shop:7
    run: [node, worker.js, --queue, a b]
    dependencies: [db, cache]
    container:
      docker:
        parameters:
        - {key: hostname, value: worker}

  db:
    image: postgres:17
    health: {command: pg_isready -U app, interval: 5s, timeout: 3s, max_failures: 10}
    env:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: {secret: db-password}
    # `db-data` begins empty on one node, to which the app then belongs, and its size is booked there.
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
    container:
      docker:
        parameters:
        - {key: hostname, value: cache}
