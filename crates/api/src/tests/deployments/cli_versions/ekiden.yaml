# 0.3.0.json and 0.4.0.json are the output of those releases' `convert --to marathon` for this file.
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
