# shellcheck shell=sh
# Restores a cluster's first server from a backup, and sets up and ends a restore drill.

# listening ADDRESS:PORT...: prints those that accept a connection from this host.
listening() {
    for peer; do
        # shellcheck disable=SC2016
        if timeout 3 bash -c 'exec 3<>"/dev/tcp/$0/$1"' "${peer%:*}" "${peer##*:}" 2>/dev/null; then echo "$peer"; fi &
    done
    wait
}

# restore_server HOSTS RECORD STATE KEYS CA FLAG...: the three files are in Base64. Prints the warnings.
# The data directory appears only once it is complete.
restore_server() {
    ! has_joined server || return 0
    dir=/var/lib/ekiden/server.restoring
    put 644 root:root /etc/ekiden/created-from "$1"
    put 644 root:root /etc/ekiden/restored-from "$2"
    rm -rf $dir
    install -d -m 0700 $dir $dir/identity
    (
        umask 077
        printf '%s' "$3" | base64 -d >$dir/cluster.snapshot
        printf '%s' "$4" | base64 -d >$dir/secret-keys
        printf '%s' "$5" | base64 -d >$dir/identity/authority.pem
    )
    shift 5
    printed=$(ekiden server restore --data-dir $dir --hosts-lost "$@" $dir/cluster.snapshot 2>&1) || fail "$printed"
    rm $dir/cluster.snapshot
    chown -R ekiden:ekiden $dir
    sync --file-system $dir
    rmdir /var/lib/ekiden/server/identity 2>/dev/null || true
    mv -T $dir /var/lib/ekiden/server
    printf '%s\n' "$printed" | sed -n 's/^warning: //p'
}

# drill_rules OPERATION: prints the commands for the rules that keep containers on Docker's bridges from other hosts.
drill_rules() {
    for program in iptables ip6tables; do
        $program -w -t mangle -S FORWARD >/dev/null 2>&1 || [ $program = iptables ] || continue
        for bridge in docker+ br-+; do echo "$program -w -t mangle $1 FORWARD -i $bridge ! -o $bridge -j DROP"; done
    done
}

# The drill's apps have production's secrets. The unit restores the rules whenever Docker starts.
isolate_containers() {
    put 644 root:root /etc/systemd/system/ekiden-drill.service "[Unit]
Description=Keep the containers of a restore drill off the network
Before=docker.service
After=nftables.service firewalld.service ufw.service
[Install]
WantedBy=docker.service
[Service]
Type=oneshot
$(drill_rules -D | sed 's/^/ExecStart=-/')
$(drill_rules -I | sed 's/^/ExecStart=/')"
    systemctl daemon-reload
    quietly systemctl enable --now ekiden-drill
}

# Deletes the drill's containers, images and data. `uninstall` removes the rest.
end_drill() {
    grep -qs '"drill":true' /etc/ekiden/restored-from || fail "this host does not run a restore drill"
    quietly systemctl disable --now ekiden-agent ekiden-server ekiden-drill
    docker ps --all --quiet --filter label=ekiden.cluster | quietly xargs -r docker rm --force --volumes
    docker network ls --quiet --filter label=ekiden.cluster | quietly xargs -r docker network rm
    docker images --format '{{.Repository}}:{{.Tag}}' | grep '^ekiden\.localhost/.*:upload-' | quietly xargs -r docker rmi --force
    drill_rules -D | while read -r command; do $command 2>/dev/null || true; done
    findmnt -rn -o TARGET | grep '^/var/lib/ekiden/agent/' | sort -r | quietly xargs -r umount
    find /var/lib/ekiden/agent -mindepth 1 -delete
    rmdir /var/lib/ekiden/agent 2>/dev/null || true
    rmdir /var/backups/ekiden 2>/dev/null || true
}
