# shellcheck shell=sh source-path=SCRIPTDIR
set -e
stop_signal=TERM
. ./supervise.sh
. ./check-owner.sh
password=${MARIADB_PASSWORD:-$MYSQL_PASSWORD}
data=/var/lib/mysql
if command -v mariadbd >/dev/null; then
    set -- mariadbd
    is_set_up() { mariadb-admin --skip-ssl --host 127.0.0.2 ping; }
else
    set -- mysqld --skip-log-bin
    is_set_up() { mysqladmin --host 127.0.0.2 ping; }
fi

check_owner "$data/mysql"
# Only an empty volume gets the marker, and it is gone before any client can connect. So the files next to it are
# the remains of an interrupted first start.
if [ -z "$(find "$data" -mindepth 1 -maxdepth 1 ! -name lost+found)" ]; then
    : >"$data/.unfinished"
    sync "$data"
fi
if [ -e "$data/.unfinished" ]; then
    find "$data" -mindepth 1 -maxdepth 1 ! -name .unfinished ! -name lost+found -exec rm -rf {} +
fi
if [ ! -d "$data/mysql" ]; then
    # MySQL's entrypoint does not escape the password.
    case $password in *[!0-9A-Za-z]*)
        temporary=$(cat /proc/sys/kernel/random/uuid)
        export MYSQL_PASSWORD="$temporary" MYSQL_ROOT_PASSWORD="$temporary"
        export MARIADB_PASSWORD="$temporary" MARIADB_ROOT_PASSWORD="$temporary"
        ;;
    esac
    set_up is_set_up "$@" --bind-address=127.0.0.2
    : >"$data/.all-privileges"
    rm -f "$data/.unfinished"
    sync "$data"
fi

# On a volume of an earlier release, `app` keeps the privileges that it has.
grant="app.* TO 'app'@'%'"
[ ! -e "$data/.all-privileges" ] || grant="*.* TO 'app'@'%' WITH GRANT OPTION"
# The image reads the password only on an empty volume, so every start sets it with an init file.
quoted=$(printf %s "$password" | sed -z "s/['\\\\]/&&/g; s/\n/\\\\n/g; s/\r/\\\\r/g")
cat >/tmp/accounts.sql <<END
SET NAMES utf8mb4, sql_mode = '';
CREATE DATABASE IF NOT EXISTS app;
CREATE USER IF NOT EXISTS 'app'@'%' IDENTIFIED BY '$quoted';
ALTER USER 'app'@'%' IDENTIFIED BY '$quoted';
ALTER USER IF EXISTS root@localhost IDENTIFIED BY '$quoted';
GRANT ALL ON $grant;
END
supervise "$@" --init-file=/tmp/accounts.sql
