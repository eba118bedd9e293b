//! Builds the input of `iptables-restore`. Each range has its own chains, which are named after it.

use super::addresses::resolver_of;
use ipnet::Ipv4Net;
use model::gateway::BRIDGE_PREFIXES;
use std::net::Ipv4Addr;

const PREFIX: &str = "EKIDEN-";

/// What happens to a range's traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// It goes to the gateway's ports.
    Redirect { tcp_port: u16, dns_port: u16 },
    /// There is no gateway, and DNS queries go to this resolver.
    Park(Ipv4Addr),
    /// The range has no rules.
    Remove,
}

/// How a range's rules compare with the expected ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Complete,
    /// Some or all are missing.
    Incomplete,
    /// The range has other rules, as after `setup` with other ports or `teardown`.
    Replaced,
}

/// The current rules, as `iptables -S` prints them.
#[derive(Clone, Debug, Default)]
pub(super) struct Listing {
    pub(super) nat: String,
    pub(super) filter: String,
}

fn chain(range: Ipv4Net) -> String {
    format!("{PREFIX}{:08X}-{}", range.network().to_bits(), range.prefix_len())
}

impl Listing {
    /// Returns the ranges that have rules, most recently changed first.
    pub(super) fn ranges(&self) -> Vec<Ipv4Net> {
        let range = |line: &str| {
            let (network, length) = line.rsplit(' ').next()?.strip_prefix(PREFIX)?.split_once('-')?;
            Ipv4Net::new(Ipv4Addr::from_bits(u32::from_str_radix(network, 16).ok()?), length.parse().ok()?).ok()
        };
        self.nat.lines().filter(|it| it.starts_with("-A OUTPUT ")).filter_map(range).collect()
    }

    /// Returns whether a range's traffic goes to a gateway.
    pub(super) fn is_redirected(&self, range: Ipv4Net) -> bool {
        let own = format!("-A {} ", chain(range));
        self.nat.lines().any(|it| it.starts_with(&own) && it.contains("-j REDIRECT"))
    }

    /// Returns whether all rules of a range are present.
    pub(super) fn has(&self, range: Ipv4Net, mode: Mode) -> bool {
        let contains = |listing: &str, rules: Vec<String>| {
            rules.iter().all(|rule| listing.lines().any(|it| it.strip_prefix("-A ") == Some(rule)))
        };
        contains(&self.nat, nat_rules(range, mode)) && contains(&self.filter, filter_rules(range, mode))
    }

    pub(super) fn condition(&self, range: Ipv4Net, mode: Mode) -> Condition {
        let (own, expected) = (format!("{} ", chain(range)), nat_rules(range, mode));
        let mut rules = self.nat.lines().filter_map(|line| line.strip_prefix("-A "));
        if self.has(range, mode) {
            Condition::Complete
        } else if rules.any(|rule| rule.starts_with(&own) && !expected.contains(&rule.to_owned())) {
            Condition::Replaced
        } else {
            Condition::Incomplete
        }
    }

    /// Docker's nftables backend has a table of its own, which only the output of `nft list tables` shows.
    pub(super) fn has_docker_rules(&self, nft_tables: impl FnOnce() -> String) -> bool {
        self.nat.lines().any(|line| line == "-N DOCKER")
            || nft_tables().lines().any(|line| line == "table ip docker-bridges")
    }

    /// Returns the input that replaces a range's rules, in one transaction per table.
    pub(super) fn replace(&self, range: Ipv4Net, mode: Mode) -> String {
        let (main, reply) = (chain(range), format!("{}-S", chain(range)));
        let filter = table("filter", &self.filter, &[&main], &filter_rules(range, mode));
        filter + &table("nat", &self.nat, &[&main, &reply], &nat_rules(range, mode))
    }
}

/// Returns a range's rules in the `nat` table, spelled as `iptables -S` prints them.
fn nat_rules(range: Ipv4Net, mode: Mode) -> Vec<String> {
    let (chain, resolver) = (chain(range), resolver_of(range));
    let dns = |protocol: &str| format!("{chain} -d {resolver}/32 -p {protocol} -m {protocol} --dport 53");
    let mut rules = match mode {
        Mode::Remove => return Vec::new(),
        Mode::Park(upstream) => {
            ["udp", "tcp"].map(|it| format!("{} -j DNAT --to-destination {upstream}", dns(it))).into()
        }
        Mode::Redirect { tcp_port, dns_port } => vec![
            format!("{} -j REDIRECT --to-ports {dns_port}", dns("udp")),
            format!("{chain} -p tcp -j REDIRECT --to-ports {tcp_port}"),
            // The host's own queries arrive at 127.0.0.1, and a response comes from there only if it also goes there.
            format!("{chain}-S -j SNAT --to-source 127.0.0.1"),
            format!("POSTROUTING -o lo -p udp -m conntrack --ctorigdst {resolver} -j {chain}-S"),
        ],
    };
    // Packets from other hosts arrive on other interfaces, and are left alone.
    rules.extend(BRIDGE_PREFIXES.map(|it| format!("PREROUTING -d {range} -i {it}+ -j {chain}")));
    rules.push(format!("OUTPUT -d {range} -j {chain}"));
    rules
}

/// Returns the rules that let redirected traffic through a host firewall.
fn filter_rules(range: Ipv4Net, mode: Mode) -> Vec<String> {
    if !matches!(mode, Mode::Redirect { .. }) {
        return Vec::new();
    }
    let chain = chain(range);
    vec![format!("{chain} -j ACCEPT"), format!("INPUT -m conntrack --ctstate DNAT --ctorigdst {range} -j {chain}")]
}

fn table(name: &str, listing: &str, chains: &[&str], rules: &[String]) -> String {
    let is_own = |word: Option<&str>| word.is_some_and(|it| chains.contains(&it));
    // Declaring a chain creates or empties it.
    let mut lines: Vec<String> = chains.iter().map(|it| format!(":{it} - [0:0]")).collect();
    let jumps = listing.lines().filter_map(|it| it.strip_prefix("-A ")).filter(|it| is_own(it.rsplit(' ').next()));
    lines.extend(jumps.map(|it| format!("-D {it}")));
    lines.extend(rules.iter().map(|it| format!("{} {it}", if is_own(it.split(' ').next()) { "-A" } else { "-I" })));
    let is_used = |chain: &str| rules.iter().any(|it| it.rsplit(' ').next() == Some(chain));
    lines.extend(chains.iter().filter(|it| !is_used(it)).map(|it| format!("-X {it}")));
    format!("*{name}\n{}\nCOMMIT\n", lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const REDIRECT: Mode = Mode::Redirect { tcp_port: 4802, dns_port: 4803 };

    fn listing(ranges: &[(Ipv4Net, Mode)]) -> Listing {
        let print = |rules: fn(Ipv4Net, Mode) -> Vec<String>| {
            let lines = ranges.iter().flat_map(|it| rules(it.0, it.1)).map(|it| format!("-A {it}"));
            lines.chain(["-A OUTPUT -j DOCKER".to_owned()]).collect::<Vec<_>>().join("\n")
        };
        Listing { nat: print(nat_rules), filter: print(filter_rules) }
    }

    #[test]
    fn tells_lost_rules_from_replaced_ones() {
        let range = "198.19.1.0/24".parse().unwrap();
        let complete = listing(&[(range, REDIRECT)]);
        for (found, expect) in [
            (complete.clone(), Condition::Complete),
            (Listing::default(), Condition::Incomplete),
            (Listing { filter: String::new(), ..complete.clone() }, Condition::Incomplete),
            (Listing { nat: complete.nat.replace("-A PREROUTING", "-A OTHER"), ..complete }, Condition::Incomplete),
            (listing(&[(range, Mode::Park(Ipv4Addr::new(192, 0, 2, 53)))]), Condition::Replaced),
            (listing(&[(range, Mode::Redirect { tcp_port: 1, dns_port: 4803 })]), Condition::Replaced),
        ] {
            assert_eq!(found.condition(range, REDIRECT), expect, "{found:?}");
        }
    }

    #[test]
    fn finds_dockers_rules_in_either_backend() {
        let (iptables, empty) = (Listing { nat: "-N DOCKER\n".to_owned(), ..Listing::default() }, Listing::default());
        assert!(iptables.has_docker_rules(|| unreachable!("nft is not needed")));
        assert!(empty.has_docker_rules(|| "table ip nat\ntable ip docker-bridges\n".to_owned()));
        assert!(!empty.has_docker_rules(|| "table ip nat\ntable inet filter\n".to_owned()));
    }

    #[test]
    fn changes_only_the_rules_of_its_own_range() {
        let (own, other) = ("198.19.1.0/24".parse().unwrap(), "198.19.2.0/24".parse().unwrap());
        let listing = listing(&[(own, REDIRECT), (other, Mode::Park(Ipv4Addr::new(192, 0, 2, 53)))]);
        assert_eq!(listing.ranges(), [own, other]);
        assert!(listing.is_redirected(own) && !listing.is_redirected(other));
        assert!(listing.has(own, REDIRECT) && !listing.has(own, Mode::Redirect { tcp_port: 1, dns_port: 4803 }));

        let count = |input: &str, verb: &str| input.lines().filter(|it| it.starts_with(verb)).count();
        let (again, removal) = (listing.replace(own, REDIRECT), listing.replace(own, Mode::Remove));
        assert_eq!(["-D", "-I", "-X"].map(|it| count(&again, it)), [5, 5, 0]);
        assert_eq!(["-D", "-I", "-X"].map(|it| count(&removal, it)), [5, 0, 3]);
        assert!(!removal.contains(&chain(other)) && !removal.contains("DOCKER"), "{removal}");
    }
}
