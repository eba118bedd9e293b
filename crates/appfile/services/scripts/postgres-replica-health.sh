# shellcheck shell=sh source-path=SCRIPTDIR
. ./postgres-client.sh
# pg_isready also succeeds for a server that fails every connection.
accepts() { sql --dbname 'dbname=postgres replication=database' --command 'SELECT 1' >/dev/null; }
# A replica stays healthy while its supervisor has stopped the server for a change of role, which the status shows.
tries=40
until pg_isready --quiet --host 127.0.0.1 && accepts 2>/dev/null; do
    [ ! -e /tmp/was-healthy ] || [ ! -e /tmp/replica/paused ] || exit 0
    if [ $((tries -= 1)) = 0 ]; then
        cat /tmp/replica/activity 2>/dev/null
        pg_isready --host 127.0.0.1 && accepts
        exit
    fi
    sleep 0.2
done
touch /tmp/was-healthy
rm -f /tmp/replica/paused
