# shellcheck shell=sh
# Removes Ekiden from a host. Docker stays, and so do the files of apps.

# Prints the directories that still have data.
uninstall() {
    for unit in ekiden-agent ekiden-gateway ekiden-server ekiden-metadata; do
        ! systemctl cat $unit >/dev/null 2>&1 || quietly systemctl disable --now $unit
    done
    if has ekiden && [ -e /etc/ekiden/gateway.toml ] && has iptables; then
        quietly ekiden gateway teardown --all --config /etc/ekiden/gateway.toml
    fi
    remove_consul
    close_ports
    # These hold the cluster's keys.
    rm -rf /var/lib/ekiden/server /var/lib/ekiden/gateway /var/lib/ekiden/agent/identity
    [ ! -d /var/lib/ekiden/agent ] || mv /var/lib/ekiden/agent "/var/lib/ekiden-retired-$(date -u +%Y%m%dT%H%M%S)"
    ls -d /var/lib/ekiden-retired-* /var/backups/ekiden 2>/dev/null || true
    ! is_packaged || apt_get purge ekiden
    rm -rf /etc/ekiden /var/cache/ekiden /etc/systemd/system/ekiden-* /etc/needrestart/conf.d/ekiden.conf
    rm -f /usr/local/bin/ekiden
    rmdir /var/lib/ekiden 2>/dev/null || true
    systemctl daemon-reload
    systemctl reset-failed 'ekiden-*'
}

# On SIGINT, Consul leaves its datacenter, so that the other servers keep their quorum.
remove_consul() {
    [ -e /etc/systemd/system/ekiden-consul.service ] || return 0
    pid=$(systemctl show --property MainPID --value ekiden-consul)
    [ "$pid" = 0 ] || ! kill -INT "$pid" || timeout 60 tail --pid="$pid" --follow /dev/null || true
    quietly systemctl disable --now ekiden-consul
    rm -rf /etc/ekiden-consul /var/lib/ekiden-consul
}

close_ports() {
    if has ufw; then
        for rule in $(ufw show added | sed -n "s|^ufw allow \([0-9]*/[a-z]*\) comment 'ekiden'\$|\1|p"); do
            quietly ufw delete allow "$rule"
        done
    fi
    if [ -e /etc/firewalld/services/ekiden.xml ] && systemctl --quiet is-active firewalld; then
        quietly firewall-cmd --permanent --delete-service ekiden
        quietly firewall-cmd --reload
    fi
    if [ -e /etc/ekiden/firewall.nft ]; then
        nftables_deletions | nft -f -
        [ ! -e "$(nftables_file)" ] || sed -i '\|^include "/etc/ekiden/firewall\*.nft"$|d' "$(nftables_file)"
        rm /etc/ekiden/firewall.nft
    fi
}
