# shellcheck shell=sh
# MySQL and MariaDB share their scripts.
password=${MARIADB_PASSWORD:-$MYSQL_PASSWORD}
flavor=mysql
! command -v mariadbd >/dev/null || flavor=mariadb
sql() {
    MYSQL_PWD=$password "$flavor" --user root --batch --raw --skip-column-names --binary-mode --comments \
        --default-character-set utf8mb4 --max-allowed-packet 1G "$@"
}
is_ready() { MYSQL_PWD=$password "$flavor" --host 127.0.0.1 --user app --execute 'DO 1' </dev/null; }

# Runs the standard input in a session that accepts the largest rows. A session takes its limit from the global value.
sql_with_large_rows() {
    limit=$(sql --execute 'SELECT @@global.max_allowed_packet; SET GLOBAL max_allowed_packet = 1073741824' </dev/null)
    # NULL fails the session if another one has lowered the limit again. Large values would otherwise read as NULL.
    sql --quick --init-command "SET GLOBAL max_allowed_packet = IF(@@session.max_allowed_packet < 1073741824, NULL, $limit)" "$@"
}

# A regular expression. MariaDB lists directories such as lost+found with a prefix.
# shellcheck disable=SC2034
system_databases='^((mysql|sys|information_schema|performance_schema)$|#mysql50#)'
