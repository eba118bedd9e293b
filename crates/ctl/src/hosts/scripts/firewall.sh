# shellcheck shell=sh
# Opens ports in the host's firewall. No function enables a firewall, or removes a rule that it did not add.

firewall_kind() {
    if has ufw && ufw status | grep -q '^Status: active'; then
        echo ufw
    elif systemctl --quiet is-active firewalld; then
        echo firewalld
    elif [ -n "$(filtering_chains input)$(filtering_chains forward)" ]; then
        echo nftables
    elif has iptables && iptables -S INPUT 2>/dev/null | grep -Eq '^-P INPUT DROP|^-A INPUT -j (DROP|REJECT)'; then
        echo iptables
    fi
}

# filtering_chains HOOK: prints FAMILY TABLE CHAIN for each nftables chain that drops by default. The upper-case chains
# belong to iptables.
filtering_chains() {
    has nft || return 0
    nft list ruleset 2>/dev/null | awk -v hook="type filter hook $1 " '
        $1 == "table" { table = $2 " " $3; is_ipv4 = $2 == "ip" || $2 == "inet" }
        $1 == "chain" { chain = $2; is_base = 0 }
        index($0, hook) { is_base = is_ipv4 && chain !~ /^[A-Z]+$/ }
        is_base && /policy drop|^\t*(counter packets [0-9]+ bytes [0-9]+ )?(drop|reject)/ { print table, chain; is_base = 0 }'
}

# Prints `some PORTS` for each of the host's rules that admits only some clients, and `all PORTS` for each that admits
# all. PORTS is a list such as 80,8000-8100.
port_rules() {
    case $(firewall_kind) in
    ufw)
        ufw show added | sed -En "s/ comment '.*//; /[ \/]udp| out /d; s/:/-/g
            s/^ufw (allow|limit) .*to [^ ]+ port ([0-9,-]+).*/some \2/p
            s/^ufw (allow|limit) (log[^ ]* )?([0-9,-]+).*/all \3/p"
        ;;
    firewalld)
        firewall-cmd --list-all-zones | awk '
            /^[^ \t]/ { active = /active|default/ }
            !active { next }
            $1 == "sources:" { who = NF > 1 ? "some" : "all" }
            $1 == "ports:" { for (i = 2; i <= NF; i++) if (sub("/tcp", "", $i)) print who, $i }
            /source .* port=.*"tcp".* accept/ { sub(/.* port="/, ""); sub(/".*/, ""); print "some", $0 }'
        ;;
    nftables)
        nft list ruleset 2>/dev/null | awk '
            $1 == "chain" { skip = $2 ~ /^[A-Z]|^ufw/ }
            / hook / && !/hook input/ { skip = 1 }
            skip || !/ accept|!=.* (drop|reject)/ { next }
            { who = /saddr|daddr|iif/ ? "some" : "all"; gsub(/, /, ",") }
            sub(/.*(tcp|th) dport [{ ]*/, "") { print who, $1 }'
        ;;
    esac
}

# is_restricted PORT RULES: succeeds if the operator admits only some clients to the port.
is_restricted() {
    echo "$2" | awk -v port="$1" '
        { for (i = split($2, list, ","); i; i--) { n = split(list[i], ends, "-"); if (ends[1] + 0 <= port && port <= ends[n] + 0) seen[$1] = 1 } }
        END { exit !seen["some"] || seen["all"] }'
}

# open_ports PORT...: opens these TCP ports, apart from restricted ones, and those of Consul.
open_ports() {
    rules=$(port_rules)
    for port; do
        shift
        is_restricted "$port" "$rules" || set -- "$@" "$port/tcp"
    done
    # shellcheck disable=SC2046 # The file is a list of words.
    set -- "$@" $(cat /etc/ekiden/consul-ports 2>/dev/null || true)
    case $(firewall_kind) in
    ufw)
        for port; do
            ufw show added | grep -Eq "^ufw (allow|limit) $port( |\$)" || quietly ufw allow "$port" comment ekiden
        done
        ;;
    firewalld) open_in_firewalld "$@" ;;
    nftables) open_in_nftables "$@" ;;
    esac
}

open_in_firewalld() {
    put 644 root:root /etc/firewalld/services/ekiden.xml \
        "<service><short>Ekiden</short>$(echo "$*" | sed -E 's|([0-9]+)/([a-z]+)|<port protocol="\2" port="\1"/>|g')</service>"
    quietly firewall-cmd --reload
    for zone in $(firewalld_zones); do
        quietly firewall-cmd --zone "$zone" --add-service ekiden
        quietly firewall-cmd --permanent --zone "$zone" --add-service ekiden
    done
}

firewalld_zones() {
    { firewall-cmd --get-default-zone && firewall-cmd --get-active-zones; } | awk '/^[^ ]/ && $1 != "docker" { print $1 }' | sort -u
}

# An accept in one table does not override a drop in another, so the rules go into the host's own chains.
open_in_nftables() {
    tcp=$(printf '%s\n' "$@" | sed -n 's|/tcp||p' | paste -sd ,)
    udp=$(printf '%s\n' "$@" | sed -n 's|/udp||p' | paste -sd ,)
    rules=$(
        filtering_chains input | while read -r chain; do
            printf "insert rule $chain %s accept comment \"ekiden\"\n" ${tcp:+"tcp dport { $tcp }"} \
                ${udp:+"udp dport { $udp }"} 'ct status dnat'
        done
        filtering_chains forward | while read -r chain; do
            printf "insert rule $chain %s accept comment \"ekiden\"\n" 'ct status dnat' 'ct state established,related' \
                'iifname "docker0"' 'iifname "br-*"'
        done
    )
    put 644 root:root /etc/ekiden/firewall.nft "$rules
"
    { nftables_deletions && echo "$rules"; } | nft -f -
    file=$(nftables_file)
    [ -e "$file" ] || fail "cannot make the firewall rules permanent; load /etc/ekiden/firewall.nft after your own rules"
    # A pattern may match nothing, so the host's rules still load if the file is deleted.
    include='include "/etc/ekiden/firewall*.nft"'
    ! grep -qxF "$include" "$file" || return 0
    printf '%s\n\n%s\n' "$(cat "$file")" "$include" >/etc/ekiden/nftables.check
    quietly nft --check -f /etc/ekiden/nftables.check || fail "cannot add the firewall rules to $file"
    rm /etc/ekiden/nftables.check
    printf '\n%s\n' "$include" >>"$file"
}

nftables_file() {
    if [ -e /etc/sysconfig/nftables.conf ]; then echo /etc/sysconfig/nftables.conf; else echo /etc/nftables.conf; fi
}

nftables_deletions() {
    nft --handle list ruleset 2>/dev/null | awk '
        $1 == "table" { table = $2 " " $3 }
        $1 == "chain" { chain = $2 }
        chain !~ /^[A-Z]|^ufw/ && /accept comment "ekiden" # handle/ { print "delete rule", table, chain, "handle", $NF }'
}
