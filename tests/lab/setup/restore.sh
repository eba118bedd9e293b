# shellcheck shell=bash disable=SC2154 # life-cycle sets the variables.
# The steps of life-cycle that restore the cluster from its store.

restore() { ekiden cluster restore --yes --package "$packages/old.deb" --from "${store[@]}" "$@"; }

# refused TEXT ARGUMENT...: checks that a restore fails with this text.
refused() {
    local output
    if output=$(restore "${@:2}" 2>&1); then fail "a restore that must be refused has succeeded"; fi
    [[ $output == *"$1"* && $output == *"nothing was changed"* ]] || fail "expected '$1' in: $output"
}

is_clean() { on "$1" sh -c '! command -v ekiden && ! ls -d /etc/ekiden /var/lib/ekiden* 2>/dev/null'; }

# Replaces a host with a new one. It gets Docker early, because the database's images cannot be pulled.
renew_host() {
    "$servers" reset "$1"
    on "$1" sh -c 'mkdir -p /etc/docker && cat >/etc/docker/daemon.json' <<<'{ "live-restore": true }'
    on "$1" sh -c 'apt-get update && apt-get install --yes docker.io' >"$work/docker-$1.log" 2>&1
    load_images "$1"
    offer_consul "$1"
}

# Prints the letter of the host that is not in the cluster.
spare_host() { tr -d "$(nodes)" <<<abcd; }

notes_at() { fetch_site "$("$servers" address "$1")" /notes | jq --raw-output 'keys[]' | sort; }

# has_archived TIME
has_archived() { [[ $(query '[.. | .until? // empty] | max' data list /notes/db) > $1 ]]; }

# Writes notes, and waits until the store has them.
archive_notes() {
    replicate_database
    eventually 300 is_serving
    under_load true
    local now
    now=$(date --utc +%Y-%m-%dT%H:%M:%S)
    eventually 300 has_archived "$now"
}

database_password() { query ".[] | select(.role == \"primary\") | .node" service replicas /notes/db | xargs -I HOST "$servers" in HOST \
    sh -c 'docker ps --quiet --filter ancestor=ekiden-test-postgres:1 | xargs docker inspect' |
    jq --raw-output --exit-status '.[0].Config.Env[] | select(startswith("POSTGRES_PASSWORD=")) | sub("^[^=]*="; "")'; }

step_drill() {
    local spare drill writes
    archive_notes
    spare=$(spare_host)
    renew_host "$spare"
    drill=(--recovery-key-file "$work/recovery-key" --drill "root@$spare")
    # The drill's host may only read.
    writes=(INPUT -s "$("$servers" address "$spare")" -p tcp --dport 9000 -m string --algo bm --string)
    for method in PUT POST DELETE; do client iptables -A "${writes[@]}" "$method /backups" -j DROP; done

    restore --keep "${drill[@]}"
    expect "the selected context" ekiden "$(query '.[] | select(.current) | .name' context list)"
    expect "notes in the drill" "$(<"$work/stored")" "$(notes_at "$spare")"
    if on "$spare" docker run --rm ekiden-test-redis:1 timeout 3 bash -c ": </dev/tcp/$client_address/9000"; then
        fail "a container of the drill reaches another host"
    fi
    restore "${drill[@]}"
    is_clean "$spare"
    expect "containers after the drill" "" "$(on "$spare" docker ps --all --quiet)"
    on "$spare" docker run --rm ekiden-test-redis:1 timeout 3 bash -c ": </dev/tcp/$client_address/9000"
    expect "the drill's writes" 0 "$(client iptables -vxnL INPUT | awk '/STRING/ { n += $1 } END { print n }')"
    client iptables -F INPUT

    refused "still runs" --recovery-key-file "$work/recovery-key" "root@$spare"
    refused "has just written" --recovery-key-file "$work/recovery-key" --force "root@$spare"
    is_clean "$spare"
    is_serving
}

# Checks that only the recovery key opens the bucket, and that standard tools read it with that key.
check_bucket() {
    local copy=$work/bucket file
    copy_bucket "$copy"
    if grep -rlF -e "$1" -e "text of" "$copy"; then fail "the bucket has a readable row or secret"; fi
    while read -r file; do
        expect "the first line of $file" age-encryption.org/v1 "$(head -n 1 "$file")"
    done < <(find "$copy" -type f ! -name '*.json' ! -path '*/_restic/*')
    age --decrypt --identity "$work/recovery-key" "$copy"/_cluster/*/latest.tar.age | tar -xO snapshot-keys >"$work/snapshot-keys"
    find "$copy/_wal" -name '*.zst' -exec age --decrypt --identity "$work/snapshot-keys" {} ';' | zstd --decompress |
        grep --count --text "text of" >/dev/null
}

step_restore() {
    local password token host hosts=() targets=() command
    archive_notes
    password=$(database_password)
    token=$work/old-token
    cp "$LAB"/home/.config/ekiden/logins/ekiden "$token"
    for host in $(nodes); do hosts+=("$host") targets+=("root@$host"); done
    for host in "${hosts[@]}"; do "$servers" off "$host"; done
    rm -r "$LAB/home/.config/ekiden"
    for host in "${hosts[@]}"; do renew_host "$host"; done
    check_bucket "$password"

    age-keygen >"$work/other-key" 2>/dev/null
    refused "opens no backup" --recovery-key-file "$work/other-key" "${targets[@]}"
    is_clean "${hosts[0]}"

    # The first run is killed while a node joins, and the second needs no key.
    command=(cluster restore --yes --package "$packages/old.deb" --from "${store[@]}" "${targets[@]}")
    USER=newcomer client tests/lab/setup/kill-when group "test -e '$LAB/${hosts[1]}/disk/lib/ekiden/agent/identity/papers.pem'" \
        "$packages/ekiden" "${command[@]}" --recovery-key-file "$work/recovery-key"
    USER=newcomer ekiden "${command[@]}" </dev/null

    for host in "${hosts[@]}"; do expect "notes at $host" "$(<"$work/stored")" "$(notes_at "$host")"; done
    expect "the database's password" "$password" "$(database_password)"
    ekiden --token-file "$token" app list
    expect voters 3 "$(query 'map(select(.state.role == "voter")) | length' server list)"
    eventually 300 has_standby
    eventually 300 is_serving
    under_load true
    ekiden problem list
}
