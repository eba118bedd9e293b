# shellcheck shell=sh
# Describes a host, and changes nothing on it.

# facts PORT...: prints a `key=value` line for each fact.
facts() {
    [ ! -e /run/ekiden-setup.lock ] || lock
    name=$(! has_joined agent || setting agent name)
    echo "name=${name:-$(uname -n)}"
    echo "system=$(uname -s)"
    echo "architecture=$(uname -m)"
    echo "kernel=$(uname -r)"
    [ -d /run/systemd/system ] || return 0
    echo "systemd=yes"
    ! has apt-get || echo "apt=yes"
    for program in ip ss iptables restic rsync; do has $program || echo "missing=$program"; done
    docker_facts
    echo "restic=$(restic_version)"
    echo "firewall=$(firewall_kind)"
    rules=$(port_rules)
    for port; do ! is_restricted "$port" "$rules" || echo "restricted=$port"; done
    ! has ip || echo "mtu=$(host_mtu)"
    ! has ip || ip -4 -o address show scope global up | awk '{ sub("/.*", "", $4); print "address=" $2, $4 }'
    ! has ip || echo "ipv6=$(edge_ipv6)"
    ! has ss || ss -Hltnp | sed -n 's/^[^:]* [^ ]*:\([0-9]*\) .*users:(("\([^"]*\)".*/listener=\1 \2/p'
    ekiden_facts
}

# Prints a stable, public IPv6 address, if the gateway can serve it and IPv4 on one socket.
edge_ipv6() {
    grep -qsx 0 /proc/sys/net/ipv6/bindv6only || return 0
    ! has_joined agent || [ "$(setting gateway https_listen)" = '[::]:443' ] || return 0
    ip -6 -o address show scope global up |
        awk '$2 !~ /^(docker|br-)/ && $4 ~ /^[23]/ && !/temporary|deprecated|tentative/ { sub("/.*", "", $4); print $4; exit }'
}

docker_facts() {
    if [ -e /snap/bin/docker ]; then
        echo "docker=snap"
    elif has dockerd; then
        echo "docker=$(dockerd --version | sed 's/^Docker version \([^,]*\).*/\1/')"
        echo "docker_id=$(timeout 10 docker info --format '{{.ID}}' 2>/dev/null)"
        echo "live_restore=$(timeout 10 docker info --format '{{if .ID}}{{.LiveRestoreEnabled}}{{end}}' 2>/dev/null)"
        echo "docker_mtu=$(timeout 10 docker network inspect bridge --format '{{index .Options "com.docker.network.driver.mtu"}}' 2>/dev/null)"
    elif has docker; then
        echo "docker=client"
    elif grep -Eqs '"live-restore" *: *false' /etc/docker/daemon.json; then
        echo "live_restore=false"
    fi
}

# Prints the installed version, or else the one that apt would install, if it has package lists.
restic_version() {
    if has restic; then
        restic version | awk '{ print $2; exit }'
    elif has apt-cache; then
        apt-cache policy restic 2>/dev/null | sed -n 's/^ *Candidate: \([0-9][0-9.]*\).*/\1/p'
    fi
}

ekiden_facts() {
    ! is_packaged || echo "packaged=yes"
    [ ! -e /usr/local/bin/ekiden ] || echo "binary=yes"
    if has ekiden && [ -e /var/cache/ekiden/installed ]; then
        read -r package binary </var/cache/ekiden/installed
        [ "$binary" != "$(checksum "$(command -v ekiden)")" ] || echo "package=$package"
    fi
    for role in server agent gateway; do
        ! has ekiden || ! is_outdated ekiden-$role || echo "outdated=yes"
    done
    for role in server agent; do
        if has_joined $role; then
            echo "role=$role"
            [ $role = server ] && key=certificate || key=agent_certificate
            fingerprints "$key" "/var/lib/ekiden/$role/identity/papers.pem"
        elif [ -n "$(find /var/lib/ekiden/$role -mindepth 1 -maxdepth 1 ! -name identity 2>/dev/null)" ]; then
            echo "leftover=/var/lib/ekiden/$role"
        fi
    done
    ! has_joined agent || echo "agent_address=$(setting agent address)"
    if has_joined server; then
        echo "server_address=$(cat /var/lib/ekiden/server/identity/address 2>/dev/null)"
        echo "server_config=$(base64 -w 0 /etc/ekiden/server.toml)"
    fi
    [ ! -e /etc/ekiden/created-from ] || echo "created_from=$(cat /etc/ekiden/created-from)"
    [ ! -e /etc/ekiden/restored-from ] || printf 'restored_from=%s\n' "$(cat /etc/ekiden/restored-from)"
    [ ! -e /etc/ekiden/replaces ] || echo "replaces=$(cat /etc/ekiden/replaces)"
    [ -z "$(ls -A /var/lib/ekiden/agent/snapshots 2>/dev/null)" ] || echo "snapshots=yes"
    [ ! -d /etc/ekiden-consul ] || echo "consul=yes"
}

# setting ROLE KEY: prints a text value from the top of a configuration file.
setting() { sed -n "/^\[/q; s/^$2 *= *\"\(.*\)\".*/\1/p" "/etc/ekiden/$1.toml" 2>/dev/null || true; }

# fingerprints KEY FILE: prints the fingerprint of each certificate in a PEM file.
fingerprints() {
    awk '/END CERT/ { print body; body = inside = "" } inside { body = body $0 } /BEGIN CERT/ { inside = 1 }' "$2" |
        while read -r body; do echo "$1=$(echo "$body" | base64 -d | sha256sum | cut -c 1-32)"; done
}

# probe ADDRESS:PORT...: prints the addresses that this host reaches.
probe() {
    for peer; do
        if reaches "${peer%:*}" "${peer##*:}"; then echo "${peer%:*}"; fi &
    done
    wait
}

# A firewall may drop connections and pings, but a neighbour still responds to ARP.
reaches() {
    # shellcheck disable=SC2016
    error=$(timeout 3 bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$1" "$2" 2>&1) && return
    case $error in *refused*) return 0 ;; esac
    ip neighbour show "$1" | grep -q REACHABLE || ping -c 1 -W 2 "$1" >/dev/null 2>&1
}

node_logs() {
    for unit in ekiden-agent ekiden-gateway; do journalctl --unit $unit --lines 3 --output cat --no-pager; done
}
