# shellcheck shell=sh
# Restarts the server through `supervise`. A template with its own `run` has no supervisor.
restart_server() {
    supervisor=$(cat /tmp/supervisor.pid 2>/dev/null) || return 0
    echo 'restarting the server with the restored settings' >&2
    rm /tmp/supervisor.pid
    kill -s USR1 "$supervisor"
    until [ -e /tmp/supervisor.pid ]; do sleep 0.2; done
}
