# shellcheck shell=sh
# Sets up a server, and creates tokens on one.

# configure_server TEXT: writes server.toml, unless the server has joined and the file is the operator's.
configure_server() {
    ! has_joined server || return 0
    install -d -m 0700 -o ekiden -g ekiden /var/backups/ekiden
    put_config 640 root:ekiden /etc/ekiden/server.toml "$1"
}

# put_server_file FILE BASE64: writes a file that server.toml names.
put_server_file() {
    [ ! -e "$1" ] || return 0
    mkdir -p "${1%/*}"
    install -m 640 -g ekiden /dev/null "$1.new"
    printf '%s' "$2" | base64 -d >"$1.new"
    mv "$1.new" "$1"
}

# init_server NAME HOSTS: bootstraps the cluster. HOSTS tells a repeated `cluster create` from one for other hosts.
init_server() {
    ! has_joined server || return 0
    rm -f /etc/ekiden/restored-from
    put 644 root:root /etc/ekiden/created-from "$2"
    quietly ekiden server init --config /etc/ekiden/server.toml --cluster "$1"
}

# join_server ADDRESS TOKEN
join_server() { has_joined server || join server "$1" "$2"; }

start_server() {
    quietly systemctl enable --now ekiden-server
    check_unit ekiden-server
}

# reconfigure_server TEXT
reconfigure_server() {
    put 640 root:ekiden /etc/ekiden/server.toml "$1"
    quietly systemctl restart ekiden-server
    check_unit ekiden-server
}

# join_token ARGUMENT...: prints a new join token.
join_token() {
    printed=$(ekiden server join-token --config /etc/ekiden/server.toml "$@" 2>&1) || fail "$printed"
    printf '%s\n' "$printed" | sed -n 's/^ekiden .* --token //p'
}

# admin_token NAME: prints a new admin token.
admin_token() {
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        # It fails while the servers elect a leader.
        if printed=$(ekiden server admin-token --config /etc/ekiden/server.toml --replace -- "$1" 2>&1); then
            printf '%s\n' "$printed" | tail -n 1
            return
        fi
        sleep 1
    done
    fail "$printed"
}

ca_fingerprint() { ekiden server ca --config /etc/ekiden/server.toml 2>&1 | sed -n 's/^Fingerprint: //p'; }

# print_file FILE: prints a file in Base64, or nothing if there is none.
print_file() { [ ! -f "$1" ] || base64 -w 0 "$1"; }

# put_join_token FILE BASE64: lets this server accept a join token that another server has created.
put_join_token() {
    install -d -m 0700 -o ekiden -g ekiden "${1%/*}"
    put 600 ekiden:ekiden "$1" "$(printf '%s' "$2" | base64 -d)"
}
