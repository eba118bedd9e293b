# shellcheck shell=sh source-path=SCRIPTDIR
# Replaces everything in a new server with a dump of mysql-dump.sh, or loads the output of mysqldump into `app`.
set -e
. ./mysql-client.sh
. ./restart.sh
export LC_ALL=C
wait_for_server() { until is_ready 2>/dev/null; do sleep 0.2; done; }

wait_for_server
if ! { IFS= read -r first && IFS= read -r second; }; then
    echo 'the dump is incomplete' >&2
    exit 1
fi
# mysqldump locks each table, and an INSERT then cannot use a sequence.
skipped='/^LOCK TABLES .* WRITE;$/d'
case $first in '-- Ekiden '*)
    sql --execute "SELECT CONCAT('DROP DATABASE \`', REPLACE(schema_name, '\`', '\`\`'), '\`;') FROM information_schema.schemata
        WHERE schema_name NOT REGEXP '$system_databases' AND schema_name <> 'app'" </dev/null | sql
    # MySQL and MariaDB store accounts differently.
    skipped='2,/^-- End of accounts and settings$/d'
    [ "$first" != "-- Ekiden $flavor dump" ] || skipped=
    ;;
esac

# The client succeeds on a dump that ends after any statement, so the last line has to prove itself.
if ! { printf '%s\n' "$first" "$second" && cat; } | sed -e "$skipped" -e "\$s/^-- Dump completed.*/SELECT 'complete';/" |
    sql_with_large_rows --skip-reconnect app >/tmp/restore.out 2>/tmp/restore.err; then
    # The client also prints the failed statement, which can be huge.
    grep -a ^ERROR /tmp/restore.err | cut -c 1-400 >&2
    exit 1
fi
case $first$second in '-- Ekiden '* | *'-- MySQL dump'* | *'-- MariaDB dump'*)
    if [ "$(tail -n 1 /tmp/restore.out)" != complete ]; then
        echo 'the dump is incomplete' >&2
        exit 1
    fi
    ;;
esac

if [ "$flavor" = mysql ] && [ "$(sql --execute 'SELECT COUNT(*) FROM performance_schema.persisted_variables')" != 0 ]; then
    restart_server
    wait_for_server
fi
