# Each JSON file here has the definitions that one release's CLI sends for this file.
project: shop
apps:
  web:
    image: web:1
    cpus: 0.1
    ports: { http: 8000 }
    release: migrate
    env: { REDIS_HOST: redis }
    use:
      db: postgres
      mysql: { type: mysql, variable: MYSQL_URL }
      mariadb: { type: mariadb, variable: MARIADB_URL }
      redis: redis
      valkey: { type: valkey, variable: QUEUE }
      memcached: memcached
