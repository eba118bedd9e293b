# shellcheck shell=sh source-path=SCRIPTDIR
# Functions that start a SQL server. The caller sets `stop_signal`.
: "${stop_signal:?}"

. ./entrypoint.sh

# set_up PROBE ARGUMENT...: lets the entrypoint fill a new data directory, and stops the server that it then starts.
# That server must listen only on 127.0.0.2, so that nothing writes to it or takes it for the real one.
set_up() {
    probe=$1
    shift
    trap 'exit 1' INT TERM
    "$entrypoint" "$@" &
    server=$!
    until "$probe" >/dev/null 2>&1; do
        if ! kill -0 "$server" 2>/dev/null; then
            wait "$server"
            exit 1
        fi
        sleep 0.2
    done
    kill -s "$stop_signal" "$server"
    wait "$server"
}

# Runs the server until it exits. SIGUSR1 restarts it within the container, which applies the settings of a restore.
supervise() {
    trap 'request=stop; kill -s "$stop_signal" "$server" || :' INT TERM
    trap 'request=${request:-restart}; kill -s "$stop_signal" "$server" || :' USR1
    request=restart
    while [ "$request" = restart ]; do
        request=
        "$entrypoint" "$@" &
        server=$!
        echo $$ >/tmp/supervisor.pid
        status=0
        wait "$server" || status=$?
        [ -n "$request" ] || exit "$status"
        until wait; do :; done
    done
}
