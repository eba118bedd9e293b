# shellcheck shell=sh source-path=SCRIPTDIR
# Points PGDATA at the data in the volume, and creates it if the volume is new. Needs supervise.sh and
# postgres-sort-order-setup.sh.
. ./check-owner.sh
is_set_up() { pg_isready --host 127.0.0.2; }

check_owner "$PGDATA"
# The server must own its directory, and a new volume belongs to root. Older volumes have the data at the top.
if [ ! -d "$PGDATA/global" ]; then
    data=$PGDATA/data
    # The directory gets its name only when it is complete, so an interrupted first start begins again.
    if [ ! -e "$data" ]; then
        PGDATA=$data.unfinished
        rm -rf "$PGDATA"
        set_up is_set_up postgres -c listen_addresses=127.0.0.2
        sort_order record
        sync "$PGDATA"/*.conf
        mv "$PGDATA" "$data"
        sync "${data%/*}"
    fi
    PGDATA=$data
    check_owner "$PGDATA"
fi
# The slots of former standbys would keep WAL forever.
rm -rf "$PGDATA"/pg_replslot/ekiden_*
sh /tmp/sort-order.sh check &
checker=$!
trap 'kill "$checker"; wait; exit 1' INT TERM
wait "$checker"
