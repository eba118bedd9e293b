# 0.4.0.json is the output of that release's `convert --to marathon` for this file. 0.3.0.json is the same with the
# service templates of 0.3.0, and without the variables for the parts of URLs, which that release does not send.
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
