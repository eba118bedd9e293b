# shellcheck shell=bash
# Functions for the tests of set-up over SSH. They run in the repository's root.

export LAB=${LAB:-/tmp/ekiden-servers}
PATH=${XDG_CACHE_HOME:-$HOME/.cache}/ekiden/bin:$PATH:/usr/sbin
servers=$PWD/tests/lab/servers
packages=$(realpath -m "${PACKAGES:-target/ssh-setup}")
work=$LAB/work
unset "${!EKIDEN_@}"
# The user has the name of the token that the first server creates for itself.
export USER=admin

fail() { echo "FAILED: $*" >&2 && exit 1; }
client() { "$servers" client "$@"; }
on() { "$servers" in "$@"; }
ekiden() { client "$packages/ekiden" "$@"; }

# query FILTER COMMAND...: prints what a jq filter selects from an ekiden command's output.
query() { ekiden "${@:2}" --output json | jq --raw-output --compact-output --sort-keys "$1"; }

# expect WHAT EXPECTED ACTUAL
expect() { [ "$2" = "$3" ] || fail "$1: expected '$2', found '$3'"; }

# eventually SECONDS COMMAND...: repeats a command until it succeeds.
eventually() {
    local deadline=$((SECONDS + $1)) output
    until output=$("${@:2}" 2>&1); do
        [ $SECONDS -lt $deadline ] || fail "'${*:2}' still fails after $1 seconds:"$'\n'"$output"
        sleep 2
    done
}

# expect_nodes NAMES: checks the cluster's nodes, and records them for `nodes`.
expect_nodes() {
    expect nodes "$1" "$(query 'map(.name) | sort | join(" ")' node list)"
    echo "$1" >"$work/nodes"
}

nodes() { cat "$work/nodes"; }

# Ignores the free disk space, which is that of this machine, the advice on the example's backups and on a store, and
# the notice of the restarts that the steps cause, which lasts for 15 minutes.
is_healthy() {
    local others='map(select(.status != "well" and .check != "disks" and .check != "data"
        and .code != "volume-disk-nearly-full" and .code != "app-restarting" and .code != "cluster-backup-on-hosts"))'
    local problems
    problems=$(query "$others" cluster doctor) && [ "$problems" = '[]' ] && return
    ekiden cluster doctor
    return 1
}

# Starts four hosts. Host c has an nftables firewall, and the others have ufw. Hosts b and d run Debian 13.
start_lab() {
    [ -e "$packages/old.deb" ] || fail "$packages has no packages; run tests/lab/setup/packages"
    "$servers" down
    DEBIAN="bookworm trixie" FIREWALL="ufw ufw nftables" "$servers" up 4
    mkdir "$work"
}

save_logs_and_stop() {
    local status=$? logs=target/lab-logs host
    if [ "$status" != 0 ] && [ -d "$work" ]; then
        rm -rf "$logs" && mkdir -p "$logs"
        find "$work" -maxdepth 1 -name '*.log' -exec cp -t "$logs" {} +
        for host in a b c d; do on "$host" journalctl --no-pager >"$logs/$host.log" 2>&1 || true; done
        echo "the logs are in $logs" >&2
    fi
    "$servers" down
}

# run_steps [STEP...]: runs the named steps and keeps the lab. Without names, runs all of `steps` and deletes the lab.
run_steps() {
    local step started
    if [ $# = 0 ]; then
        trap save_logs_and_stop EXIT
        set -- "${steps[@]:?}"
    fi
    for step; do
        [[ " ${steps[*]} " == *" $step "* ]] || fail "unknown step '$step'; the steps are: ${steps[*]}"
    done
    for step; do
        echo "== $step"
        started=$SECONDS
        "step_$step"
        echo "== $step passed in $((SECONDS - started)) s"
    done
}
