# shellcheck shell=sh disable=SC2034,SC2154
# The role of the primary.

# A replication connection does not count toward max_connections, which the apps may have used up.
own_sql() { sql --dbname 'dbname=postgres replication=database' "$@"; }

lead() {
    if ! has_data; then
        note 'its volume lacks the data of the service'
        return 1
    fi
    is_running || check_sort_order || return
    required=
    if [ "$awaited" != - ]; then
        required="$(echo "$awaited" | tr , '\n' | grep -c .) ($awaited)"
    fi
    configure "synchronous_standby_names = '$required'" || return
    # A new session sees the setting only after the server has told its other processes to reload.
    until [ "$(own_sql --command 'SHOW synchronous_standby_names' 2>/dev/null || echo unknown)" = "$required" ]; do
        is_running && interruptible sleep 0.1 || return
    done
    keep_slots || return
    if [ -e "$PGDATA/standby.signal" ]; then
        note 'replaying the last WAL before it accepts writes'
        until [ "$(own_sql --command 'SELECT NOT pg_is_in_recovery() OR pg_promote(true, 1)' 2>/dev/null)" = t ]; do
            is_running && interruptible sleep 0.05 || return
        done
    fi
    rm -f "$volume/crashes"
    [ -n "$required" ] || return 0
    # Commits begin to wait once the checkpointer has reloaded the setting, which it does before a checkpoint.
    rm -f "$runtime/barrier"
    interruptible own_sql --command CHECKPOINT --command "SELECT pg_current_wal_flush_lsn() - '0/0'" >"$runtime/barrier" &&
        read -r barrier <"$runtime/barrier"
}

# Only a primary without standbys may rebuild its indexes, because the standbys may still have the earlier libraries.
check_sort_order() {
    if [ -e "$PGDATA/standby.signal" ]; then
        [ ! -e "$PGDATA/ekiden-sort-order" ] || sort_order matches || refuse_sort_order
        return
    fi
    sh /tmp/sort-order.sh check "${standbys#-}" &
    checker=$!
    wait "$checker" && return
    status=$?
    [ -n "$woken" ] || exit "$status"
    kill "$checker" 2>/dev/null
    while kill -0 "$checker" 2>/dev/null; do sleep 0.1; done
    return 1
}

# Keeps one slot for each standby. One that has exceeded its limit is useless, and is created again.
keep_slots() {
    own_sql --set "standbys=$standbys" --output /dev/null <<'END'
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name LIKE 'ekiden\_%' AND NOT active
    AND (wal_status = 'lost' OR slot_name <> ALL (string_to_array(:'standbys', ',')));
SELECT pg_create_physical_replication_slot(slot, true) FROM unnest(string_to_array(:'standbys', ',')) AS slot
    WHERE slot <> '-' AND slot NOT IN (SELECT slot_name FROM pg_replication_slots);
END
}

watch_primary() {
    ticks=$((ticks + 1))
    if grep -qE "$owned_settings" "$PGDATA/postgresql.auto.conf"; then
        role=none
    elif [ $((ticks % 5)) = 0 ]; then
        keep_slots
    fi
}
