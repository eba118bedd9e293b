# shellcheck shell=sh
# Installs and runs a Consul agent, and points Ekiden at it.

consul_config=/etc/ekiden-consul
consul_data=/var/lib/ekiden-consul

install_curl() { has curl || { update_apt && apt_get install curl ca-certificates; } || fail "cannot install curl"; }

# Uses the host's own binary or package if there is one, and otherwise HashiCorp's repository.
install_consul() {
    ! has consul || return 0
    update_apt
    apt-cache policy consul | grep -q 'Candidate: [0-9]' || add_hashicorp_repository
    apt_get install consul || fail "cannot install Consul; put its binary in /usr/local/bin"
    # Some packages start an agent of their own.
    systemctl disable --now consul 2>/dev/null || true
}

add_hashicorp_repository() {
    repository=https://apt.releases.hashicorp.com keyring=/usr/share/keyrings/hashicorp-archive-keyring.asc
    key=$(curl --fail --silent --show-error --max-time 60 $repository/gpg) ||
        fail "cannot reach $repository; put Consul's binary in /usr/local/bin"
    put 644 root:root $keyring "$key"
    suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    put 644 root:root /etc/apt/sources.list.d/hashicorp.list "deb [signed-by=$keyring] $repository $suite main"
    update_apt
}

# put_consul_file NAME TEXT
put_consul_file() {
    id consul >/dev/null 2>&1 || useradd --system --user-group --home-dir $consul_data --shell /usr/sbin/nologin consul
    install -d -m 0750 -g consul $consul_config
    put 640 root:consul "$consul_config/$1" "$2"
}

# forget_consul_files NAME...: deletes the files that an earlier run wrote, apart from these. Your own files stay.
forget_consul_files() {
    cat $consul_config/.written 2>/dev/null | while read -r name; do
        printf '%s\n' "$@" | grep -qxF -- "$name" || rm -f "$consul_config/$name"
    done
    put_consul_file .written "$(printf '%s\n' "$@" '#')"
}

# start_consul CHECKSUM UNIT: starts the agent, or restarts it if the checksum of its configuration has changed.
start_consul() {
    put 644 root:root /etc/systemd/system/ekiden-consul.service "$2"
    systemctl daemon-reload
    quietly systemctl enable ekiden-consul
    [ "$(cat $consul_config/.started 2>/dev/null)" = "$1" ] && action=start || action=restart
    quietly systemctl "$action" ekiden-consul || true
    check_unit ekiden-consul
    put_consul_file .started "$1"
}

# consul_request METHOD PATH TOKEN BODY: prints the response, and then its status on a line of its own. The status is 000
# if the agent does not respond. The secrets stay out of the process list.
consul_request() {
    request=$(mktemp -d)
    printf 'X-Consul-Token: %s\n' "$3" >"$request/header"
    printf '%s' "$4" >"$request/body"
    curl --silent --noproxy '*' --max-time 15 --request "$1" --header "@$request/header" --data-binary "@$request/body" \
        --write-out '\n%{http_code}' "http://127.0.0.1:8500/v1/$2" || true
    rm -r "$request"
}

# reconfigure ROLE TEXT: replaces the file of the agent or the server, with the same owner and mode, and restarts it.
reconfigure() {
    put "$(stat -c %a "/etc/ekiden/$1.toml")" "$(stat -c %U:%G "/etc/ekiden/$1.toml")" "/etc/ekiden/$1.toml" "$2"
    quietly systemctl restart "ekiden-$1"
    check_unit "ekiden-$1"
}
