# shellcheck shell=bash
# Prints every definition, role and setting, and a checksum of each table.
set -euo pipefail
pg_dumpall --clean --schema-only | grep -vE '^(\\(un)?restrict|--|$)' | sed -E "/^ALTER ROLE app WITH/s/ PASSWORD '[^']*'//"
psql -XAt -c "SELECT name, setting FROM pg_settings WHERE sourcefile LIKE '%auto.conf'"
psql -XAt -c 'SELECT datname FROM pg_database WHERE datallowconn ORDER BY 1' | while read -r database; do
    PGDATABASE=$database psql -XAt -v ON_ERROR_STOP=1 <<'END'
SELECT format('SELECT %L, count(*), md5(string_agg(t::text, '''' ORDER BY t::text)) FROM %1$s t', oid::regclass) FROM pg_class
WHERE relkind IN ('r', 'm') AND relnamespace::regnamespace::text !~ '^(pg_|information_schema)' ORDER BY 1 \gexec
SELECT sequencename, last_value FROM pg_sequences ORDER BY 1;
SELECT oid, lo_get(oid) FROM pg_largeobject_metadata ORDER BY 1;
END
done
