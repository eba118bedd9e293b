# shellcheck shell=sh disable=SC2034,SC2154
# Starts, configures and stops a replica's server. The variables of the role are set by postgres-replica-run.sh.
runtime=/tmp/replica
server=
# ALTER SYSTEM must not override these.
owned_settings='^(synchronous_standby_names|primary_conninfo|primary_slot_name|wal_log_hints|hot_standby) '

# Volumes of earlier releases have the data at the top.
PGDATA=$volume
[ -d "$volume/global" ] || PGDATA=$volume/data

# Records what the replica is busy with, for `ekiden service replicas` and the log.
note() {
    [ "$1" != "${noted:-}" ] || return 0
    noted=$1
    printf '%s\n' "$1" >"$runtime/activity"
    [ -z "$1" ] || echo "ekiden: $1" >&2
}

# Runs a command, and kills it if a signal brings a new role or a request to stop.
interruptible() {
    [ -z "$woken$request" ] || return
    "$@" &
    task=$!
    wait "$task" && return
    kill "$task" 2>/dev/null
    wait "$task" 2>/dev/null
}

is_running() { [ -n "$server" ] && kill -0 "$server" 2>/dev/null; }
control_data() { LC_ALL=C pg_controldata "$PGDATA" 2>/dev/null | sed -n "s/^$1: *//p"; }

# Fails unless the volume has a complete copy of the service's database, or of any database if that is not known yet.
has_data() {
    [ -s "$PGDATA/PG_VERSION" ] && [ ! -e "$volume/rewinding" ] &&
        { [ "$system" = 0 ] || [ "$(control_data 'Database system identifier')" = "$system" ]; }
}

# Starts the server with these further settings, or makes it reload them. They stay out of the data directory, so that
# neither a copy of it nor a service without replicas gets them.
configure() {
    printf '%s\n' "include '$PGDATA/postgresql.conf'" 'wal_log_hints = on' 'hot_standby = on' 'wal_keep_size = 64MB' \
        "max_slot_wal_keep_size = ${wal_mib}MB" 'wal_sender_timeout = 10s' 'wal_receiver_timeout = 5s' \
        'wal_retrieve_retry_interval = 500ms' "$@" >"$runtime/postgresql.conf.new"
    mv "$runtime/postgresql.conf.new" "$runtime/postgresql.conf" || return
    if grep -qE "$owned_settings" "$PGDATA/postgresql.auto.conf"; then
        grep -vE "$owned_settings" "$PGDATA/postgresql.auto.conf" | replace_settings
    fi
    if is_running; then
        kill -s HUP "$server"
        return
    fi
    if ! grep -q '^host replication all all ' "$PGDATA/pg_hba.conf"; then
        printf '\n%s\n' 'host replication all all md5' >>"$PGDATA/pg_hba.conf"
    fi
    set -- -c "config_file=$runtime/postgresql.conf"
    if [ -e "$PGDATA/standby.signal" ]; then
        rm -rf "$PGDATA"/pg_replslot/ekiden_*
        # A standby cannot replay the WAL of a primary with higher limits.
        for limit in max_connections max_worker_processes max_wal_senders \
            max_prepared_transactions:max_prepared_xacts max_locks_per_transaction:max_locks_per_xact; do
            needed=$(control_data "${limit#*:} setting")
            [ "$needed" -le "$(postgres -C "${limit%:*}")" ] || set -- "$@" -c "${limit%:*}=$needed"
        done
    fi
    # A reload must not kill a server that has not set up its signal handlers yet.
    (trap '' HUP && PGPASSWORD=$POSTGRES_PASSWORD exec "$entrypoint" postgres "$@") &
    server=$!
}

refuse_sort_order() {
    stop_server
    sort_order refuse "its libraries differ from those of the primary; give all nodes the same image, or deploy it once without 'replicas'"
    exit
}

# Replaces the settings of ALTER SYSTEM with the standard input.
replace_settings() {
    cat >"$volume/settings.new" && sync "$volume/settings.new" && mv "$volume/settings.new" "$PGDATA/postgresql.auto.conf"
}

# A fast shutdown ends each session that waits for a standby without reporting success to its client.
stop_server() {
    touch "$runtime/paused"
    while is_running; do
        kill -s INT "$server"
        sleep 0.05
    done
    server=
}
