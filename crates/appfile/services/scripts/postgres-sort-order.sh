# shellcheck shell=sh source-path=SCRIPTDIR
# Keeps a server from using text indexes that other libraries have built. The data directory records how its image
# sorts, so every physical copy has the record too. The arguments name one of these functions:
#   describe [LOCALE]   prints how this image sorts
#   record              records that for the data
#   matches             succeeds if the record describes this image
#   check [replicated]  makes the data safe for this image, or exits with 78 and changes nothing
#   check_recovered     does the same after WAL has been replayed, which may have outdated the record
set -e
. ./postgres-client.sh
file=$PGDATA/ekiden-sort-order
# Rebuilding the indexes of larger tables is an outage that the user must ask for.
automatic_bytes_max=2147483648

field() { sed -n "s/^$1 //p"; }
recorded() { [ ! -e "$file" ] || field "$1" <"$file"; }
sample() { printf '%b\n' a A b B Z 'a b' a-c ab a_a 1-1 11 _z ch cz '\0303\0244' '\0303\0211' '\0320\0260' '\0320\0221'; }

describe() {
    locale=${1:-$(recorded locale)}
    locale=${locale:-${LC_ALL:-${LC_COLLATE:-${LANG:-C}}}}
    echo "locale $locale"
    echo "order $(for name in "$locale" en_US.utf8; do sample | LC_ALL=$name sort; done 2>/dev/null | cksum)"
    echo "libc $(getconf GNU_LIBC_VERSION 2>/dev/null || echo musl)"
    echo "icu $(ldd "$(command -v postgres)" 2>/dev/null | sed -n 's/.*libicui18n\.so\.\([0-9]*\) =>.*/\1/p')"
}

# store TEXT
store() {
    printf '%s\n' "$1" >"$file.new"
    [ "$(id -u)" != 0 ] || chown "$(stat -c %u:%g "$PGDATA")" "$file.new"
    sync "$file.new"
    mv "$file.new" "$file"
    sync "$PGDATA"
}

record() { store "$(describe "${1:-}")"; }
matches() { [ -e "$file" ] && [ "$(describe)" = "$(cat "$file")" ]; }
differs() { [ "$(recorded "$1")" != "$(describe | field "$1")" ]; }

refuse() {
    echo "ekiden: refusing to start with this image's sort order: $1; see 'ekiden explain E0233'" >&2
    exit 78
}

# Starts a server that no client, standby or background worker can use. It keeps the WAL that pg_rewind may need.
start_private_server() {
    . ./entrypoint.sh
    work=$(mktemp -d)
    chmod 777 "$work"
    "$entrypoint" postgres -c listen_addresses= -c "unix_socket_directories=$work" -c autovacuum=off \
        -c max_worker_processes=0 -c synchronous_standby_names= -c wal_log_hints=on -c logging_collector=off \
        ${is_replicated:+-c wal_keep_size=1TB} >"$work/log" 2>&1 &
    server=$!
    trap 'while kill -s INT "$server" 2>/dev/null; do sleep 0.1; done; rm -rf "$work"' EXIT
    trap 'exit 1' INT TERM
    until pg_isready --quiet --host "$work"; do
        if ! kill -0 "$server" 2>/dev/null; then
            tail -n 5 "$work/log" >&2
            ! grep -qE 'locale|"lc_' "$work/log" || refuse 'the image lacks a locale of the data'
            exit 1
        fi
        sleep 0.2
    done
}

# in_databases STEP: runs a step of postgres-sort-order.sql in every database, and collects the output in `$work/STEP`.
in_databases() {
    cat >"$work/steps.sql" <<'SQL'
. ./postgres-sort-order.sql
SQL
    sql --host "$work" --command 'SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2' \
        >"$work/databases" 2>"$work/errors" || return
    while IFS= read -r database; do
        # Unlike a command, `wait` lets a signal stop this script.
        PGDATABASE=$database sql --host "$work" --set "step=$1" --set "providers=$providers" --file "$work/steps.sql" 2>"$work/errors" &
        wait $! || return
    done <"$work/databases" >"$work/$1"
}

last_error() { grep -E -A 1 'ERROR|FATAL' "$work/errors" | sed 's/^psql:[^ ]* //' | tr '\n' ' '; }
inspect() { in_databases "$1" || refuse "the data cannot be checked: $(last_error)"; }

# Sets `providers` to those whose library has changed, `c` for libc and `i` for ICU, and `conflict` if the order has too.
compare() {
    providers='' conflict=''
    if [ -e "$file" ]; then
        if differs libc || differs order; then providers=c; fi
        if differs icu; then providers=${providers}i; fi
        inspect measure
        if differs order && grep -q '^linguistic' "$work/measure"; then
            conflict="it differs from that of the image that wrote the data"
        fi
    else
        # Earlier releases kept no record, so the data itself has to show how it was sorted.
        providers=ci
        inspect examine
        providers=$(field outdated <"$work/examine" | sort -u | tr -d '\n')
        conflict=$(field conflict <"$work/examine" | head -n 1)
        [ -z "$conflict" ] || providers=ci
        inspect measure
    fi
}

check() {
    ! matches || return 0
    # The steps need PostgreSQL 10.
    ! grep -q '^9' "$PGDATA/PG_VERSION" || return 0
    is_replicated=${1:-} wanted=${ON_SORT_ORDER_CHANGE:-}
    case $wanted in '' | reindex | accept) ;; *) refuse "ON_SORT_ORDER_CHANGE must be 'reindex' or 'accept'" ;; esac
    start_private_server
    compare
    bytes=0
    for size in $(field bytes <"$work/measure"); do bytes=$((bytes + size)); done
    [ -z "$conflict" ] || [ -n "$wanted" ] || refuse "$conflict"
    [ -z "$providers" ] || [ -z "$is_replicated" ] || refuse "its libraries differ from those of the data; deploy it once without 'replicas'"
    if [ "$bytes" != 0 ] && [ "$wanted" != accept ]; then
        [ "$bytes" -le "$automatic_bytes_max" ] || [ -n "$wanted" ] || [ "$(recorded libc)" = mixed ] ||
            refuse "its libraries need new indexes on $((bytes / 1048576)) MiB of tables"
        echo "ekiden: rebuilding the text indexes for this image's sort order" >&2
        # After an interruption, the indexes fit neither image.
        store "$({ cat "$file" 2>/dev/null || describe; } | sed -E 's/^(libc|icu) .*/\1 mixed/')"
        if ! in_databases rebuild; then
            echo "ekiden: cannot rebuild an index for this image's sort order: $(last_error); see 'ekiden explain E0233'" >&2
            exit 1
        fi
    fi
    [ -z "$providers" ] || in_databases refresh || { last_error >&2 && exit 1; }
    record
}

check_recovered() {
    ! matches || rm "$file"
    check
}

"$@"
