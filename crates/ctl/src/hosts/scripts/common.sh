# shellcheck shell=sh
# What every script on a host starts with. The functions in these files run as root, and can all be run again.
set -eu
trap '' HUP
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
umask 022
cd /

fail() {
    echo "$*" >&2
    exit 1
}

has() { command -v "$1" >/dev/null; }

# Waits for the script of an interrupted command, which keeps running after its connection has closed.
lock() {
    exec 9>/run/ekiden-setup.lock
    flock -w 900 9 || fail "another command has been changing this host for 15 minutes"
}

# Runs a command, and shows its output only if it fails. A closed connection then cannot interrupt it.
quietly() {
    log=$(mktemp)
    status=0
    "$@" >"$log" 2>&1 9>&- || status=$?
    [ $status = 0 ] || tail -n 12 "$log" >&2
    rm -f "$log"
    return $status
}

# put MODE OWNER:GROUP FILE TEXT: replaces a file atomically.
put() {
    mkdir -p "${3%/*}"
    (umask 077 && printf '%s' "$4" >"$3.new")
    chown "$2" "$3.new"
    chmod "$1" "$3.new"
    sync "$3.new"
    mv "$3.new" "$3"
}

# put_config MODE OWNER:GROUP FILE TEXT: like `put`, and keeps a file that someone else wrote as FILE.orig.
put_config() {
    [ ! -e "$3" ] || grep -q '^# Written by Ekiden' "$3" || cp -p "$3" "$3.orig"
    put "$@"
}

# has_joined ROLE: succeeds if the server or the agent has a certificate.
has_joined() { [ -e "/var/lib/ekiden/$1/identity/papers.pem" ]; }

is_packaged() { [ "$(dpkg-query -W -f '${db:Status-Want}' ekiden 2>/dev/null)" = install ]; }

checksum() { sha256sum <"$1" | cut -d ' ' -f 1; }

# Prints the MTU of the default route or its interface, if there is one.
host_mtu() {
    route=$(ip -4 route show default | head -n 1)
    device=${route#* dev }
    [ -z "$route" ] || echo "$route $(ip -o link show "${device%% *}")" | grep -Eo ' mtu [0-9]+' | sed 's/.* //; q'
}

# Succeeds if a unit runs a binary that has since been replaced.
is_outdated() {
    pid=$(systemctl show --property MainPID --value "$1")
    [ "$pid" != 0 ] && [ "$(stat -L -c %i "/proc/$pid/exe")" != "$(stat -L -c %i "$(command -v ekiden)")" ]
}

# Fails with its log if a unit does not keep running.
check_unit() {
    pid=$(systemctl show --property MainPID --value "$1")
    sleep 1
    [ "$pid" = 0 ] || [ "$pid" != "$(systemctl show --property MainPID --value "$1")" ] || return 0
    journalctl --unit "$1" --lines 8 --output cat --no-pager >&2
    fail "$1 does not keep running"
}

# join ROLE ADDRESS TOKEN: the token goes into the environment, which other users cannot read.
join() {
    (
        export EKIDEN_TOKEN="$3"
        quietly ekiden "$1" join "$2" --config "/etc/ekiden/$1.toml"
    )
}
