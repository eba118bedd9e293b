version: "11.4"
major: 2
image: mariadb:{version}
variable: DATABASE_URL
url: mysql://app:{password}@{host}:3306/app
connect: MYSQL_PWD="$MARIADB_PASSWORD" mariadb --user app --database app
app:
  cpus: 0.25
  mem: 512MiB
  ports: { sql: { port: 3306, host: false } }
  volumes: { data: { path: /var/lib/mysql, size: 1GiB } }
  env:
    MARIADB_DATABASE: app
    MARIADB_USER: app
    MARIADB_PASSWORD: { secret: password }
    MARIADB_ROOT_PASSWORD: { secret: password }
    MARIADB_ROOT_HOST: localhost
  user: mysql
  # Any user can create the socket here.
  container: { docker: { parameters: [{ key: tmpfs, value: "/run/mysqld:mode=1777" }] } }
  run: . ./mysql-run.sh
  drainTimeout: 2s
  taskKillGracePeriodSeconds: 60
  health:
    # The image's setup server does not listen on 127.0.0.1.
    command: MYSQL_PWD="$MARIADB_PASSWORD" mariadb --host 127.0.0.1 --user app --execute 'DO 1'
    interval: 10s
    timeout: 10s
    delay: 1s
    grace: 30m
    maxFailures: 30
  data: { dump: . ./mysql-dump.sh, restore: . ./mysql-restore.sh }
