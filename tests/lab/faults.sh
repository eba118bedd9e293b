# shellcheck shell=bash disable=SC2016
# The functions with which tests/tests/e2e/lab/disaster/problems/catalog.rs injects its faults.

machines() { "$(dirname "${BASH_SOURCE[0]}")/machines" "$@"; }

# block PORT [MATCH...]: drops the packets to a TCP port between the hosts, the client and the bucket.
block() { machines filter -p tcp --dport "$@" -j DROP; }

# engine HOST ARGUMENT...
engine() { docker --host "unix://$LAB/$1/docker.sock" "${@:2}"; }

# container HOST APP
container() { engine "$1" ps --quiet --filter "label=ekiden.app=/shop/$2" | head -n 1; }

# pause HOST APP, and unpause HOST APP
pause() { engine "$1" pause "$(container "$@")"; }
unpause() { engine "$1" ps --quiet --filter status=paused --filter "label=ekiden.app=/shop/$2" | while read -r id; do engine "$1" unpause "$id"; done; }

# misbehave APP FAULT HOST...: sets the fault of rows.py in the app's running containers.
misbehave() {
    local host
    for host in "${@:3}"; do engine "$host" exec "$(container "$host" "$1")" sh -c "echo $2 >/tmp/fault"; done
}

# volumes HOST: prints the mount point of the host's volumes.
volumes() { echo "$LAB/$1/disk/agent/volumes"; }

# in_volumes HOST SCRIPT
in_volumes() { machines in "$1" bash -c "mountpoint --quiet '$(volumes "$1")' && cd '$(volumes "$1")' || exit; $2"; }

# fill HOST, and use_inodes HOST. `empty HOST` undoes both.
fill() { in_volumes "$1" 'mkdir junk; for size in 64M 1M 4K 4K; do while fallocate -l $size junk/$((n += 1)); do :; done; sync -f .; done'; }
use_inodes() { in_volumes "$1" 'mkdir junk; for _ in 1 2 3; do while true >junk/$((n += 1)); do :; done; sleep 0.3; done'; }
empty() { in_volumes "$1" 'rm -r junk'; }

# remount HOST ro|rw: this fails while a file is open for writing.
remount() {
    for _ in $(seq 100); do
        machines in "$1" mount -o "remount,$2" "$(volumes "$1")" && return
        sleep 0.1
    done
    return 1
}

# signal HOST ROLE SIGNAL, stop HOST ROLE, and start HOST ROLE, for a server, an agent or a gateway.
signal() { machines in "$1" kill "-$3" "$(cat "$LAB/$1/$2.pid")"; }
stop() { machines in "$1" rm "$LAB/$1/disk/$2.ready" && signal "$1" "$2" KILL; }
start() { machines in "$1" touch "$LAB/$1/disk/$2.ready"; }

# leak_connections: an instance of `orders` takes every connection that PostgreSQL offers, until it restarts.
leak_connections() {
    engine "$PRIMARY" exec --detach "$(container "$PRIMARY" orders)" python -c '
import os, time, psycopg2
held = []
while True:
    try:
        held.append(psycopg2.connect(os.environ["DATABASE_URL"]))
    except psycopg2.OperationalError:
        time.sleep(0.5)
    held[0].cursor().execute("ROLLBACK")'
}

# read_only on|off: makes PostgreSQL reject or accept the writes of all sessions.
read_only() {
    engine "$PRIMARY" exec "$(container "$PRIMARY" db)" psql --command "ALTER SYSTEM SET default_transaction_read_only = $1" --command 'SELECT pg_reload_conf()'
}

# limit_redis: Redis accepts one client, which never leaves.
limit_redis() {
    engine 2 exec --detach "$(container 2 cache)" sh -c "printf 'CONFIG SET maxclients 1\nBLPOP nothing 0\n' | redis-cli"
}
