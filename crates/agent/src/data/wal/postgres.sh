# shellcheck shell=sh
# Functions that the agent calls in a PostgreSQL container. WAL positions are numbers of bytes.
set -e
# Overrides the settings of the server, a database or a role that would stop a superuser's script.
export PGOPTIONS='-c role=none -c default_transaction_read_only=off -c statement_timeout=0 -c client_min_messages=warning'
sql() { psql --no-psqlrc --quiet --no-align --tuples-only --field-separator ' ' --set ON_ERROR_STOP=1 --dbname postgres "$@"; }
data_directory() { sql --command 'SHOW data_directory' </dev/null; }

# The server that sets up a new volume does not listen on this address.
is_ready() { pg_isready --quiet --host 127.0.0.1; }

# Prints the server's state. First creates the slot that keeps WAL until it is stored, or replaces one that is lost.
status() {
    is_ready || { echo unready && return; }
    sql --output /dev/null <<'END'
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
WHERE slot_name = 'backup_by_ekiden' AND restart_lsn IS NULL;
SELECT pg_create_physical_replication_slot('backup_by_ekiden', true)
WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'backup_by_ekiden');
END
    sql <<'END'
SELECT
    system_identifier || trim(coalesce(pg_read_file('ekiden-wal-archive', 0, 36, true), '')),
    pg_size_bytes(current_setting('wal_segment_size')),
    CASE WHEN is_standby THEN 'standby' ELSE left(pg_walfile_name(pg_current_wal_flush_lsn()), 8) END,
    CASE WHEN is_standby THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0',
    restart_lsn - '0/0',
    floor(extract(epoch FROM statement_timestamp()) * 1000),
    txid_current_snapshot()
FROM pg_control_system(), pg_is_in_recovery() AS is_standby, pg_replication_slots WHERE slot_name = 'backup_by_ekiden'
END
}

# Commits a transaction and finishes its WAL segment. Prints the snapshot before it, its ID, a time before its commit,
# and the end of the segment's content.
#
# A commit waits for the standbys only if it has written something. On a deposed primary it waits forever, and its lock
# keeps further ones from using up the connections.
seal() {
    sql <<'SQL'
BEGIN;
SET LOCAL synchronous_commit = on;
DO $$ BEGIN
    IF NOT pg_try_advisory_xact_lock(hashtext('backup_by_ekiden')) THEN RAISE 'commits are waiting for a standby'; END IF;
END $$;
SELECT txid_current_snapshot(), txid_current(), ceil(extract(epoch FROM clock_timestamp()) * 1000);
SELECT lo_unlink(lo_create(0)), pg_sleep(0.002) \g /dev/null
COMMIT;
SELECT pg_switch_wal() - '0/0';
SQL
}

# read_wal NAME: prints a file of the WAL directory, or `missing`.
read_wal() {
    file=$(data_directory)/pg_wal/$1
    if [ -e "$file" ]; then cat "$file"; else echo missing; fi
}

# release LSN: lets the server remove the WAL before a position.
release() {
    sql --set "lsn=$1" <<'END'
SELECT pg_replication_slot_advance(slot_name, greatest(restart_lsn, :'lsn')) FROM pg_replication_slots
WHERE slot_name = 'backup_by_ekiden'
END
}

drop_slot() {
    is_ready
    sql --command "SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots WHERE slot_name = 'backup_by_ekiden'"
}

base_backup() { pg_basebackup --pgdata - --format tar --wal-method none --checkpoint fast; }

# Gives the data its own archive. Standbys that are cloned from it inherit the file.
new_archive() {
    marker=${1:-$(data_directory)}/ekiden-wal-archive
    tee "$marker.new" </proc/sys/kernel/random/uuid
    sync "$marker.new"
    mv "$marker.new" "$marker"
    sync "${marker%/*}"
}

# Replaces the data of a new server with the state at a time. The input is a base backup with the directory `ekiden-wal`,
# which has the target and the WAL segments, without their trailing zeros.
recover() {
    until is_ready; do sleep 0.2; done
    [ -e /tmp/supervisor.pid ] || { echo "the service's template has its own 'run' command" >&2 && exit 1; }
    data=$(data_directory)
    recovered=$data.recovered
    mkdir -m 700 "$recovered"
    tar -x -C "$recovered"
    # These refer to other machines. A copy must not write to an archive that a user has set up for the original.
    sed -i -E '/^(archive_|primary_|recovery_|restore_command|synchronous_standby_names)/d' "$recovered/postgresql.auto.conf"
    echo "archive_mode = 'off'" >>"$recovered/postgresql.auto.conf"
    rm -f "$recovered/standby.signal" "$recovered/backup_manifest"
    replay
    rm -r "$recovered/ekiden-wal"
    # The templates of earlier releases lack the script.
    [ ! -e /tmp/sort-order.sh ] || PGDATA=$recovered sh /tmp/sort-order.sh check_recovered
    new_archive "$recovered" >/dev/null
    switch_data
}

# Restarts the server on the recovered directory. The supervisor starts the next server as soon as the empty one has
# stopped, so that one is held in its shutdown. It must not finish it, because it would overwrite the new control file.
switch_data() {
    checkpointer=$(sql --command "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
    supervisor=$(cat /tmp/supervisor.pid)
    rm -f /tmp/supervisor.pid /tmp/password-set
    kill -s STOP "$checkpointer"
    kill -s USR1 "$supervisor"
    while is_ready; do sleep 0.1; done
    mv "$data" "$data.empty"
    mv "$recovered" "$data"
    kill -s KILL "$checkpointer"
    until [ -e /tmp/supervisor.pid ] && is_ready; do sleep 0.2; done
    rm -r "$data.empty"
}

# Recovers with a second server, which has only a private socket. It fails if the WAL ends before the time.
replay() {
    # As root, the entrypoint switches to the server's user.
    for entrypoint in /usr/local/bin/docker-entrypoint.sh /docker-entrypoint.sh /usr/local/bin/*entrypoint*; do
        [ ! -x "$entrypoint" ] || break
    done
    read -r time timeline segment_bytes <"$recovered/ekiden-wal/target"
    touch "$recovered/recovery.signal"
    PGDATA=$recovered "$entrypoint" postgres \
        -c "restore_command=cp ekiden-wal/%f %p 2>/dev/null && case %f in *.history) ;; *) truncate -s $segment_bytes %p ;; esac" \
        -c "recovery_target_time=$time" -c "recovery_target_timeline=$timeline" -c recovery_target_action=promote \
        -c hot_standby=off -c listen_addresses= -c "unix_socket_directories=$recovered" -c logging_collector=off \
        -c synchronous_standby_names= -c max_logical_replication_workers=0 -c lc_messages=C >/tmp/recovery.log 2>&1 &
    server=$!
    until pg_isready --quiet --host "$recovered"; do
        if ! kill -0 "$server" 2>/dev/null; then
            grep -E -A 1 'invalid|incorrect|FATAL|PANIC' /tmp/recovery.log | grep -v 'the database system is' >&2 ||
                tail -n 5 /tmp/recovery.log >&2
            exit 1
        fi
        sleep 0.5
    done
    # As after the restore of a dump, a copy must not consume the changes that its original subscribes to.
    sql --host "$recovered" --command 'UPDATE pg_subscription SET subenabled = false'
    # The users of a replicated service have the original's passwords. A replicated copy gets its own again.
    sql --host "$recovered" <<'END'
SELECT format('ALTER ROLE %I NOLOGIN PASSWORD NULL', rolname) FROM pg_roles WHERE rolname ~ '^ekiden_[0-9a-f]{6}$' \gexec
END
    # The files of a dropped database are removed before the commit, so recovery can stop between the two.
    dropped=$(sql --host "$recovered" --command "SELECT string_agg(datname, ', ') FROM pg_database
        WHERE datconnlimit = -2 AND pg_stat_file('base/' || oid, true) IS NULL")
    kill -s INT "$server"
    wait "$server"
    [ -n "$dropped" ] || return 0
    previous=$(sed -n 's/.*last completed transaction was at log time / at /p' /tmp/recovery.log)
    echo "the next commit after that time drops the database $dropped; choose a time before the previous commit$previous" >&2
    exit 1
}
