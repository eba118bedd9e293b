# shellcheck shell=bash disable=SC2154 # life-cycle sets the variables.
# The services outside the cluster, which life-cycle runs on the client.

# start_daemon NAME COMMAND...: starts a program on the client. It stops with the lab.
start_daemon() { client setsid --fork "${@:2}" </dev/null >"$work/$1.log" 2>&1; }

start_pebble() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble \
        -addext basicConstraints=critical,CA:FALSE -addext "subjectAltName=IP:$client_address" \
        -out "$work/pebble.pem" -keyout "$work/pebble.key" 2>/dev/null
    jq --null-input --arg address "$client_address" --arg work "$work" '{pebble: {
        listenAddress: "\($address):14000", managementListenAddress: "\($address):15000",
        certificate: "\($work)/pebble.pem", privateKey: "\($work)/pebble.key", httpPort: 80, tlsPort: 443}}' >"$work/pebble.json"
    start_daemon pebble env PEBBLE_VA_NOSLEEP=1 pebble -config "$work/pebble.json" -dnsserver "$client_address:53"
    eventually 60 fetch --cacert "$work/pebble.pem" --output "$work/root.pem" "https://$client_address:15000/roots/0"
}

start_bucket() {
    mkdir -p "$work/minio/backups"
    echo secret-of-the-bucket >"$work/s3-secret"
    start_daemon minio env MINIO_ROOT_USER=lab MINIO_ROOT_PASSWORD="$(<"$work/s3-secret")" MINIO_BROWSER=off MINIO_UPDATE=off \
        minio server --address "$client_address:9000" "$work/minio"
    eventually 60 fetch "http://$client_address:9000/minio/health/ready"
}

# copy_bucket DIRECTORY
copy_bucket() {
    client env -u AWS_CA_BUNDLE rclone sync --quiet --config /dev/null --s3-provider Minio --s3-endpoint "http://$client_address:9000" \
        --s3-access-key-id lab --s3-secret-access-key "$(<"$work/s3-secret")" :s3:backups/prod "$1"
}

start_dns() {
    local dir=$work/knot
    mkdir "$dir"
    openssl rand -base64 32 >"$work/tsig-secret"
    printf '%s\n' '@ 30 SOA ns admin 1 60 60 600 1' '@ 30 NS ns' "ns 30 A $client_address" >"$dir/ekiden.test.zone"
    cat >"$dir/knot.conf" <<END
server:
  listen: $client_address@53
  rundir: $dir
database:
  storage: $dir
key:
  - id: ekiden
    algorithm: hmac-sha256
    secret: $(<"$work/tsig-secret")
acl:
  - id: update
    key: ekiden
    action: update
zone:
  - domain: ekiden.test
    storage: $dir
    acl: update
END
    start_daemon dns knotd --config "$dir/knot.conf"
}

# dns_has HOST...: checks that the site's records lead to exactly these hosts.
dns_has() {
    local host
    expect "the addresses of $site" "$(for host; do "$servers" address "$host"; done | sort)" \
        "$(client dig +short "@$client_address" "$site" | sort)"
}

# Serves the packages as a release, and accepts notifications.
start_web() {
    local release=$work/web/v$version architecture commit
    commit=$("$packages/ekiden" --version | grep -oP 'commit \K\w+')
    architecture=$(dpkg --print-architecture)
    mkdir -p "$release"
    ln -s "$packages/ekiden" "$release/ekiden-linux-$architecture"
    ln -s "$packages/old.deb" "$release/ekiden_$version-${commit}_$architecture.deb"
    cp install.sh "$release"
    (cd "$release" && sha256sum ekiden* >SHA256SUMS)
    start_daemon web env --chdir="$work/web" python3 "$PWD/tests/lab/setup/web.py" "$client_address" "${web##*:}"
    eventually 60 fetch "$web/v$version/SHA256SUMS"
}
