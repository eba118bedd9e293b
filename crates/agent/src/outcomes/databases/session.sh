# shellcheck shell=sh
# Logs in to the database in this container as its apps do, and asks whether it would accept a write. Changes no data.
# Prints `read-only: REASON` or `refusing: REASON` and fails if not. Other errors pass, because a user's own template
# may have other clients or accounts.
report() {
    printf '%s: %.150s\n' "$1" "$2"
    exit 1
}

case $1 in
postgres)
    # Unlike transaction_read_only, this is off on a standby, so no result is outdated by a promotion.
    reply=$(psql --no-psqlrc --no-password --no-align --tuples-only --command 'SHOW default_transaction_read_only' 2>/dev/null)
    [ "$reply" != on ] || report read-only 'default_transaction_read_only is on'
    ;;
mysql)
    # `read_only` does not apply to a privileged user, so only the transaction shows whether it matters.
    reply=$(MYSQL_PWD=${MARIADB_PASSWORD:-$MYSQL_PASSWORD} "$(command -v mariadb || echo mysql)" --host 127.0.0.1 --user app \
        --connect-timeout 5 --batch --skip-column-names --execute "START TRANSACTION READ WRITE; ROLLBACK; SHOW VARIABLES
        WHERE Variable_name IN ('innodb_read_only', 'transaction_read_only', 'tx_read_only') AND Value = 'ON'" 2>&1)
    case $reply in
    *'ERROR 1290 '*) report read-only "${reply##*: }" ;;
    *_read_only?ON) report read-only "$(printf '%s\n' "$reply" | tail -n 1 | cut -f 1) is on" ;;
    # Too many connections or threads, or no response.
    *'ERROR 1040 '* | *'ERROR 1135 '* | *'ERROR 1203 '* | *'ERROR 1226 '* | *'ERROR 200'[23]' '* | *'ERROR 2013 '*)
        report refusing "${reply#*): }"
        ;;
    esac
    ;;
redis)
    # XX sets only a key that exists.
    reply=$("$(command -v valkey-cli || echo redis-cli)" SET ekiden:probe:never-created '' XX 2>/dev/null)
    case $reply in READONLY* | MISCONF* | NOREPLICAS* | OOM*) report read-only "$reply" ;; esac
    ;;
esac
