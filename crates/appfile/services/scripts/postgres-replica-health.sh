# shellcheck shell=sh
# A replica stays healthy while its supervisor has stopped the server for a change of role, which the status shows.
tries=40
until pg_isready --quiet --host 127.0.0.1; do
    [ ! -e /tmp/was-healthy ] || [ ! -e /tmp/replica/paused ] || exit 0
    if [ $((tries -= 1)) = 0 ]; then
        cat /tmp/replica/activity 2>/dev/null
        exec pg_isready --host 127.0.0.1
    fi
    sleep 0.2
done
touch /tmp/was-healthy
rm -f /tmp/replica/paused
