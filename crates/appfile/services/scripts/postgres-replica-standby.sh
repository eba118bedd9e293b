# shellcheck shell=sh disable=SC2034,SC2154
# The role of a standby: stream from the primary, and rewind or copy the data when that is impossible.

primary="user=$(user_of "$POSTGRES_PASSWORD") dbname=postgres connect_timeout=5 keepalives_idle=10 keepalives_interval=5"

# on_primary PROGRAM OPTION ARGUMENT...: runs a client program that takes the primary's address in OPTION.
on_primary() {
    program=$1 option=$2
    shift 2
    interruptible env "PGPASSWORD=$POSTGRES_PASSWORD" "$program" "$option" "host=$host $primary" "$@"
}

ask_primary() { on_primary psql --dbname --no-psqlrc --quiet --no-align --tuples-only --command "$1" >"$runtime/answer"; }

# A gateway with an old table may lead to a former primary. Only the one of this epoch has this standby's slot.
reach_primary() {
    ask_primary "SELECT mod(system_identifier + 18446744073709551616, 18446744073709551616)
        FROM pg_control_system(), pg_replication_slots WHERE slot_name = '$name' AND NOT pg_is_in_recovery()" 2>"$runtime/error" &&
        [ "$(cat "$runtime/answer")" = "$system" ] && return
    note "waiting for the primary $(sed -n '1s/.*\(failed\|error\): *\(.*\)/(\2)/p' "$runtime/error")"
    return 1
}

follow() {
    if [ ! -e "$PGDATA/standby.signal" ]; then
        # A former primary stops before its settings change, or its waiting commits would succeed.
        stop_server
        nest_data || return
        repair=${repair:-rewind}
    fi
    if [ "$system" = 0 ]; then
        note 'waiting for the primary'
        return 1
    elif [ ! -s "$PGDATA/PG_VERSION" ] || [ ! -s "$PGDATA/global/pg_control" ] || [ -e "$volume/rewinding" ]; then
        repair=copy
    elif ! has_data; then
        note "its volume has another database; 'ekiden task kill --wipe' replaces it"
        return 1
    elif ! is_running && [ "$(grep -sc '' "$volume/crashes")" -ge 3 ] 2>/dev/null && reach_primary; then
        repair=copy
    fi
    if [ -n "$repair" ]; then
        reach_primary || return
        stop_server
        if [ "$repair" = copy ] || ! rewind; then
            [ -z "$woken" ] && copy_primary || return
        fi
        last_repair=$repair repair=''
    fi
    is_running || sort_order matches || { reach_primary && compare_sort_order; } || return
    configure "primary_conninfo = 'host=$host $primary application_name=$name'" "primary_slot_name = '$name'"
}

# Exits unless this image sorts like the primary's, whose indexes a standby gets. The primary may have the template of an
# earlier release, so it is sent the script.
compare_sort_order() {
    printf '%s\n' "COPY (SELECT WHERE false) TO PROGRAM :'program';" "SELECT pg_read_file('/tmp/sort-order.$name');" >"$runtime/describe.sql"
    on_primary psql --dbname --no-psqlrc --quiet --no-align --tuples-only --set ON_ERROR_STOP=1 --file "$runtime/describe.sql" \
        --set "program=exec >/tmp/sort-order.$name; set -- describe; $(cat /tmp/sort-order.sh)" >"$runtime/answer" || return
    locale=$(sed -n 's/^locale //p' "$runtime/answer")
    [ "$(sort_order describe "$locale")" = "$(cat "$runtime/answer")" ] || refuse_sort_order
    sort_order matches || sort_order record "$locale"
    is_compared=1
}

# Moves data at the top of the volume into a directory, which a copy can replace. `global` marks the data, and goes last.
nest_data() {
    [ "$PGDATA" = "$volume" ] || return 0
    mkdir -p "$volume/data" && chmod 700 "$volume/data" &&
        find "$volume" -mindepth 1 -maxdepth 1 ! -name data ! -name global ! -name 'role*' -exec mv {} "$volume/data" ';' &&
        sync "$volume/data" "$volume" && mv "$volume/global" "$volume/data" && sync "$volume/data" "$volume" &&
        PGDATA=$volume/data
}

# Undoes the WAL that the primary does not have. It holds no acknowledged commit.
rewind() {
    note 'rewinding to where the primary took over'
    if [ ! -e "$PGDATA/standby.signal" ]; then
        # pg_rewind needs a clean shutdown, and the WAL since the last common checkpoint.
        [ "$(control_data 'Database cluster state')" = 'shut down' ] ||
            interruptible postgres --single -c wal_log_hints=on -c wal_keep_size=1TB template1 >/dev/null || return
        keep_diverged_wal
    fi
    # The primary's control file shows its new timeline only after a checkpoint.
    ask_primary CHECKPOINT && touch "$volume/rewinding" && sync "$volume" &&
        on_primary pg_rewind --source-server --target-pgdata "$PGDATA" --no-ensure-shutdown >&2 &&
        touch "$PGDATA/standby.signal" && sync "$PGDATA" && rm "$volume/rewinding" && sync "$volume"
}

# Saves the WAL segments from the end of this server's timeline on, for pg_waldump.
keep_diverged_wal() {
    last=$(control_data "Latest checkpoint's REDO WAL file")
    ask_primary "SELECT right(pg_walfile_name(split_part(line, E'\t', 2)::pg_lsn), 16)
        FROM regexp_split_to_table(pg_read_file(format('pg_wal/%s.history', left(pg_walfile_name(pg_current_wal_lsn()), 8))), E'\n') AS line
        WHERE split_part(line, E'\t', 1) = '$(control_data "Latest checkpoint's TimeLineID")'
        AND split_part(line, E'\t', 2)::pg_lsn <= '$(control_data 'Latest checkpoint location')'" 2>/dev/null
    read -r first <"$runtime/answer" || return 0
    rm -rf "$volume/diverged-wal" && mkdir "$volume/diverged-wal" || return
    find "$PGDATA/pg_wal" -maxdepth 1 -name "$(printf %.8s "$last")????????????????" | sort | sed -n "/$first$/,\$p; /$last$/q" |
        while read -r segment; do cp "$segment" "$volume/diverged-wal"; done
}

# The old data stays until the copy is complete, and for good if it is that of a former primary.
copy_primary() {
    note 'copying the database from the primary'
    touch "$runtime/copying"
    new=$volume/data.unfinished
    rm -rf "$new"
    on_primary pg_basebackup --dbname --pgdata "$new" --slot "$name" --checkpoint fast --no-manifest &&
        rm -f "$new"/role* && touch "$new/standby.signal" && sync "$new"
    status=$?
    rm "$runtime/copying"
    if [ "$status" != 0 ]; then
        rm -rf "$new"
        note 'cannot copy the database from the primary; its log has the cause'
        interruptible sleep 5
        return 1
    fi
    if [ -s "$PGDATA/PG_VERSION" ] && [ ! -e "$PGDATA/standby.signal" ] && [ ! -e "$volume/rewinding" ]; then
        rm -rf "$volume/diverged-data" && mv "$PGDATA" "$volume/diverged-data" || return
    fi
    touch "$volume/rewinding" && sync "$volume" && rm -rf "$PGDATA" && mv "$new" "$PGDATA" && sync "$volume" &&
        rm -f "$volume/rewinding" "$volume/crashes" && sync "$volume"
}

# Repairs a standby that neither streams nor replays although the primary is there: first by a rewind, then by a copy.
watch_standby() {
    ticks=$((ticks + 1))
    progress=$(own_sql 2>/dev/null --command "SELECT CASE WHEN NOT pg_is_in_recovery() OR pg_is_wal_replay_paused() THEN 'restart'
        WHEN EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') THEN 'streaming'
        ELSE pg_last_wal_replay_lsn()::text END")
    case $progress in
    streaming)
        stalls=0 last_repair=''
        note ''
        rm -f "$volume/crashes"
        [ -n "$is_compared" ] || compare_sort_order
        [ $((ticks % 5)) != 1 ] || copy_settings
        return
        ;;
    # Replay pauses when the primary has raised a limit.
    restart) stop_server && is_applied='' && return ;;
    # A server that does not accept connections may be in a long recovery.
    '')
        progress=$(control_data 'Minimum recovery ending location') patience=300
        # One that is past its recovery and still fails them is damaged.
        ! pg_isready --quiet --host 127.0.0.1 || last_repair=rewind patience=5
        ;;
    *) patience=3 ;;
    esac
    if [ "$progress" = "${last_progress:-}" ] && reach_primary; then stalls=$((stalls + 1)); else stalls=0; fi
    last_progress=$progress
    [ "$stalls" -ge "$patience" ] || return 0
    is_applied='' stalls=0 repair=rewind
    [ -z "${last_repair:-}" ] || repair=copy
}

# PostgreSQL does not replicate the settings of ALTER SYSTEM.
copy_settings() {
    ask_primary "SELECT rtrim(pg_read_file('postgresql.auto.conf'), E'\n') FROM pg_replication_slots WHERE slot_name = '$name'" 2>/dev/null &&
        [ -s "$runtime/answer" ] && [ "$(grep -vE "$owned_settings" "$runtime/answer")" != "$(cat "$PGDATA/postgresql.auto.conf")" ] &&
        grep -vE "$owned_settings" "$runtime/answer" | replace_settings && kill -s HUP "$server"
}
