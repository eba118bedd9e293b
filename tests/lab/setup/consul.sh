# shellcheck shell=bash disable=SC2154 # life-cycle sets the variables.
# The steps of life-cycle that give the cluster Consul, and the check that every later step repeats.

# Lets apt on a host install the test tools' Consul, in place of HashiCorp's repository.
offer_consul() {
    local root=$work/consul-package repository=$work/consul-repository
    if [ ! -d "$repository" ]; then
        install -D "$(command -v consul)" "$root/usr/bin/consul"
        mkdir "$root/DEBIAN" "$repository"
        printf '%s\n' 'Package: consul' 'Version: 1' 'Architecture: all' 'Maintainer: Ekiden' 'Description: Consul' >"$root/DEBIAN/control"
        dpkg-deb --root-owner-group -Znone --build "$root" "$repository" >/dev/null
        (cd "$repository" && dpkg-scanpackages . >Packages 2>/dev/null)
    fi
    tar -C "$work" -c consul-repository | on "$1" tar -C /srv -x
    on "$1" sh -c 'echo "deb [trusted=yes] file:/srv/consul-repository ./" >/etc/apt/sources.list.d/consul.list'
}

from_host() { "$servers" network "$@"; }

# look_up FROM AT SERVICE: prints the ADDRESS:PORT of each instance, as Consul's DNS on the host AT reports it.
look_up() {
    from_host "$1" dig +noall +answer +additional "@$("$servers" private "$2")" -p 8600 "$3.service.consul" SRV |
        awk '$4 == "SRV" { port[++n] = $7; host[n] = $8 } $4 == "A" { address[$1] = $5 }
            END { for (i = 1; i <= n; i++) print address[host[i]] ":" port[i] }'
}

management_token() { on "$1" cat /etc/ekiden/consul-setup.json | jq --raw-output .management_token; }
server_hosts() { for host in $(nodes); do if on "$host" systemctl --quiet is-enabled ekiden-server; then echo "$host"; fi; done; }

# Checks that each host's DNS leads to both web instances, that they answer, and that Consul's servers are Ekiden's.
is_registered() {
    local hosts host found instance server
    [ -e "$work/has-consul" ] || return 0
    read -ra hosts <<<"$(nodes)"
    for host in "${hosts[@]}"; do
        found=$(look_up "${hosts[0]}" "$host" web-notes)
        expect "instances in the DNS of $host" 2 "$(wc -w <<<"$found")"
    done
    for instance in $found; do
        from_host "${hosts[0]}" curl --fail --silent --show-error --noproxy '*' --max-time 5 "http://$instance/notes" >/dev/null || return
    done
    server=$(server_hosts | head -n 1)
    expect "Consul's voters" "$(server_hosts | xargs)" "$(on "$server" consul operator raft list-peers -token "$(management_token "$server")" |
        awk '$5 == "true" { print $1 }' | sort | xargs)"
}

consul_status() { on "$1" curl --silent --output /dev/null --write-out '%{http_code}' "${@:2}"; }
processes() { for host in $(nodes); do on "$host" pgrep --exact 'consul|ekiden'; done | xargs; }

set_up_consul() {
    local host targets=()
    for host in $(nodes); do targets+=("root@$host"); done
    "$@" "$packages/ekiden" cluster create --yes --package "$packages/old.deb" --consul "${targets[@]}"
}

# The first run is killed once one Consul agent has started.
enable_consul() {
    local before
    before=$(containers)
    set_up_consul client tests/lab/setup/kill-when group "test -e '$LAB/a/disk/lib/ekiden-consul/node-id'"
    set_up_consul client
    expect containers "$before" "$(containers)"
    apply
    touch "$work/has-consul"
}

step_consul() {
    local host before
    for host in a b c d; do offer_consul "$host"; done
    under_load enable_consul
    expect "failed requests" 0 "$failed"
    eventually 300 has_no_problems
    expect "the database in Consul" "" "$(look_up a b db-notes)"
    expect "a registration without a token" 403 "$(consul_status a -X PUT --data '{"Name": "x"}' localhost:8500/v1/agent/service/register)"
    expect "Consul's API in the private network" 000 "$(consul_status a "$("$servers" private a):8500/v1/status/leader")"
    on a consul info -token "$(management_token a)" | grep 'encrypted = true'
    before=$(processes)
    set_up_consul client
    expect "processes after a repeated command" "$before" "$(processes)"
}

# A second cluster, on the spare host, joins the first one's datacenter as it would any existing one.
step_consul_join() {
    local config=$work/consul-config command output
    command=(cluster create --yes --name second --package "$packages/old.deb" --consul --consul-config "$config" root@d)
    mkdir -p "$config"
    on a cat /etc/ekiden/consul-setup.json >"$work/consul-setup.json"
    jq --raw-output .ca "$work/consul-setup.json" >"$config/ca.pem"
    jq --raw-output .client.certificate "$work/consul-setup.json" >"$config/client.pem"
    jq --raw-output .client.key "$work/consul-setup.json" >"$config/client-key.pem"
    jq --raw-output .node_token "$work/consul-setup.json" >"$work/consul-token"
    jq --arg server "$("$servers" private a)" '{retry_join: [$server], encrypt: .gossip_key, ca_file: "ca.pem",
        cert_file: "client.pem", key_file: "client-key.pem", verify_outgoing: true, primary_datacenter: "dc1",
        disable_update_check: true, acl: {enabled: true, default_policy: "deny", tokens: {agent: .node_token}}}' \
        "$work/consul-setup.json" >"$config/client.json"
    if output=$(ekiden "${command[@]}" --network 10.0.0.0/24 2>&1); then fail "Consul was set up without a token"; fi
    [[ $output == *--consul-token-file* ]] || fail "$output"
    ekiden "${command[@]}" --consul-token-file "$work/consul-token"
    load_images d
    printf '%s\n' 'version: 2' 'id: /second' 'image: ekiden-test-redis:1' 'mem: 64MiB' 'ports: { redis: 6379 }' >"$work/second.yaml"
    ekiden deploy --yes --wait "$work/second.yaml"
    output=$(look_up a b second)
    from_host a timeout 5 bash -c ": </dev/tcp/${output/://}"
    ekiden context use ekiden
    on d systemctl kill --signal INT ekiden-consul
    eventually 60 on d sh -c '! pgrep --exact consul'
    "$servers" reset d
    offer_consul d
}
