# shellcheck shell=sh source-path=SCRIPTDIR
# Writes a header with the settings of ALTER SYSTEM, and then a psql script with all roles and databases.
set -e
. ./postgres-client.sh
pg_isready --host 127.0.0.1 >/dev/null || { echo 'the server is not ready' >&2 && exit 1; }
# pg_dumpall would skip these without a message.
closed=$(sql --command "SELECT string_agg(datname, ', ') FROM pg_database WHERE NOT datallowconn AND datname <> 'template0'")
if [ -n "$closed" ]; then
    echo "cannot dump $closed: run ALTER DATABASE with ALLOW_CONNECTIONS true, or drop the database" >&2
    exit 1
fi

major=$(sql --command "SELECT current_setting('server_version_num')::int / 10000")
# A session that waits for a lock does not notice that its dump was cancelled, and keeps the locks that it has.
# Before version 14, it can only give up waiting.
lock_timeout=0
if [ "$major" -ge 14 ]; then PGOPTIONS="$PGOPTIONS -c client_connection_check_interval=1s"; else lock_timeout=10min; fi

echo '-- Ekiden PostgreSQL dump'
echo "-- version: $major"
sql --command "SELECT pg_read_file('postgresql.auto.conf')" | sed -n '/^[^#]/s/^/-- setting: /p'
echo
# The directory of a tablespace must exist. Its path cannot contain a quote.
sql <<'END'
SELECT format('COPY (SELECT WHERE false) TO PROGRAM %L;', format('mkdir -p ''%s''', path))
FROM pg_tablespace, pg_tablespace_location(oid) AS path WHERE path LIKE '/%'
END
# The role `app` exists wherever the dump is restored, and keeps the password that it has there. The users of a
# replicated service lose theirs, so that the original's password does not open a copy.
pg_dumpall --clean --if-exists --lock-wait-timeout "$lock_timeout" | {
    while IFS= read -r line && [ "$line" != '-- Databases' ]; do printf '%s\n' "$line"; done |
        sed -E "/^(CREATE ROLE|DROP ROLE IF EXISTS) app;$/d; /^ALTER ROLE app WITH /s/ PASSWORD '[^']*'//" |
        sed -E 's/^(ALTER ROLE ekiden_[0-9a-f]{6} WITH) .*/\1 SUPERUSER NOLOGIN;/'
    cat
}
echo 'SET ekiden.complete = on;'
