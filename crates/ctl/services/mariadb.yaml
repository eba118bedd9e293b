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
  # The image reads the password only on an empty volume, so every later start sets it with an init file.
  run: |
    set -e
    if [ -d /var/lib/mysql/mysql ]; then
      quoted=$(printf %s "$MARIADB_PASSWORD" | sed "s/['\\\\]/&&/g")
      printf "ALTER USER IF EXISTS %s IDENTIFIED BY '%s';\n" "'app'@'%'" "$quoted" root@localhost "$quoted" >/tmp/password.sql
      exec docker-entrypoint.sh mariadbd --init-file=/tmp/password.sql
    fi
    exec docker-entrypoint.sh mariadbd
  drainTimeout: 2s
  taskKillGracePeriodSeconds: 60
  health:
    # The image's setup server does not listen on 127.0.0.1.
    command: MYSQL_PWD="$MARIADB_PASSWORD" mariadb --host 127.0.0.1 --user app --execute 'DO 1'
    interval: 10s
    timeout: 10s
    delay: 1s
    grace: 30m
    max_failures: 30
  data:
    dump: MYSQL_PWD="$MARIADB_PASSWORD" mariadb-dump --user root --single-transaction --routines --events app
    restore: >-
      export MYSQL_PWD="$MARIADB_PASSWORD";
      until mariadb --host 127.0.0.1 --user app --execute 'DO 1' </dev/null 2>/dev/null; do sleep 0.2; done;
      mariadb --user root app
