# shellcheck shell=sh
# Keeps containers on Docker's bridges from the cloud's metadata service, which serves the join token in the user data.

# The unit runs whenever Docker starts. Google Cloud's name server has the same address, so DNS stays open.
block_metadata() {
    unit='[Unit]
Description=Block the metadata service for containers
Before=docker.service
After=nftables.service firewalld.service ufw.service
[Install]
WantedBy=docker.service
[Service]
Type=oneshot'
    for bridge in docker+ br-+; do
        rule="PREROUTING -w -t raw -i $bridge -d 169.254.169.254 -p tcp ! --dport 53 -j DROP"
        unit="$unit
ExecStart=sh -c 'iptables -C $rule || iptables -I $rule'"
    done
    put 644 root:root /etc/systemd/system/ekiden-metadata.service "$unit"
    quietly systemctl enable --now ekiden-metadata
}
