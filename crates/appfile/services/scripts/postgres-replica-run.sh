# shellcheck shell=sh source-path=SCRIPTDIR
# Supervises one replica, and brings its server into the role that postgres-replica.sh has stored in the volume.
# Every step can be interrupted by a new role or a power cut, and is then repeated or cleaned up.
set -e
stop_signal=INT
. ./supervise.sh
. ./postgres-sort-order-setup.sh
volume=$PGDATA
if [ "${EKIDEN_REPLICA:-new}" = new ]; then
    . ./postgres-prepare.sh
fi
if [ -z "${EKIDEN_REPLICA:-}" ]; then
    supervise postgres
    exit
fi
set +e
. ./postgres-client.sh
. ./postgres-user.sh
. ./postgres-replica-server.sh
. ./postgres-replica-primary.sh
. ./postgres-replica-standby.sh

read_role() {
    if [ -e "$volume/role" ]; then
        read -r _ stored <"$volume/role"
    elif [ "$EKIDEN_REPLICA" = new ]; then
        stored='primary 0 0 - - - 128 -'
    fi
}

# `applied` is removed before the role is read, so it never vouches for a role that an earlier one is about to undo.
take_role() {
    rm -f "$runtime/applied"
    read_role
    role=$stored
    printf '%s\n' "$role" >"$runtime/target"
    read -r duty _ system name awaited standbys wal_mib host <<END
$role
END
    is_applied='' is_compared='' ticks=0 stalls=0 repair=''
}

# Shuts a primary down after a checkpoint, which shortens the time without writes.
step_down() {
    ! is_running || interruptible sql --dbname postgres --command CHECKPOINT
    [ -z "$woken" ] || return
    stop_server
}

converge() {
    barrier=
    case $duty in
    primary) lead ;;
    standby) follow ;;
    stopped) step_down ;;
    *) note 'waiting for a role' && false ;;
    esac || return
    note ''
    printf '%s\n' "$role" "$barrier" >"$runtime/applied.new"
    mv "$runtime/applied.new" "$runtime/applied"
    is_applied=1
}

mkdir -p "$runtime"
# The lock of an earlier container may name a process of this one.
rm -f "$PGDATA/postmaster.pid"
trap 'request=stop woken=1' INT TERM
trap 'request=${request:-restart} woken=1' USR1
trap 'woken=1' USR2
echo $$ | tee "$runtime/pid" >/tmp/supervisor.pid
request='' stored='' role=none
while [ "$request" != stop ]; do
    woken=
    if [ "$request" = restart ]; then
        stop_server
        request='' role=none
        echo $$ >/tmp/supervisor.pid
    fi
    if [ -n "$server" ] && ! is_running; then
        echo >>"$volume/crashes"
        wait "$server"
        exit $(($? ? $? : 1))
    fi
    read_role
    [ "$stored" = "$role" ] || take_role
    if [ -z "$is_applied" ]; then
        converge
    elif [ "$duty" = primary ]; then
        watch_primary
    elif [ "$duty" = standby ]; then
        watch_standby
    fi
    if [ -n "$is_applied" ]; then interruptible sleep 2; else interruptible sleep 0.5; fi
done
stop_server
# The next container may run without replication, and would keep WAL for these slots forever.
rm -rf "$PGDATA"/pg_replslot/ekiden_*
