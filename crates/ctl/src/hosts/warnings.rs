//! Finds what works less well on a host than its user may expect.

use super::checks::version;
use super::config::Location;
use super::facts::Facts;
use super::network::is_private;
use super::plan::Roles;
use std::net::Ipv4Addr;

const RESTIC_MIN: (u32, u32) = (0, 14);

/// Returns the warnings for a host that this machine reaches at `external`.
pub(super) fn of(facts: &Facts, roles: Roles, location: Location<'_>, external: Option<Ipv4Addr>) -> Vec<String> {
    let restricted = roles.ports().into_iter().filter(|port| facts.restricted.contains(port));
    let mut found: Vec<String> = restricted
        .map(|port| format!("its firewall admits only some clients to port {port}, and that stays so; check that it admits all that need it"))
        .collect();
    found.extend(facts.restic.as_deref().and_then(old_restic));
    if facts.lacks_live_restore {
        let remedy = "set `\"live-restore\": true` in /etc/docker/daemon.json, and run `systemctl reload docker`";
        found.push(format!("its containers stop whenever Docker restarts; {remedy}"));
    }
    if let Some((mtu, docker)) = facts.mtu.zip(facts.docker_mtu).filter(|(mtu, docker)| docker > mtu) {
        found.push(format!(
            "Docker's MTU of {docker} exceeds the network's, so connections can stall; set `\"mtu\": {mtu}` in \
             /etc/docker/daemon.json, and restart Docker while it has no containers"
        ));
    }
    let translated = external.filter(|address| !is_private(*address) && !facts.has_address(&address.to_string()));
    if let Some(public) = translated.filter(|_| location.publish_address() == location.address) {
        found.push(format!(
            "if {public} is mapped to {}, only your provider's firewall keeps the host ports of apps private; allow \
             only the listed ports there",
            location.address
        ));
    }
    found
}

pub(super) fn old_restic(found: &str) -> Option<String> {
    let (major, minor) = RESTIC_MIN;
    (!found.is_empty() && version(found) < RESTIC_MIN).then(|| {
        format!(
            "restic {found} is too old, so its volume snapshots are full, and unencrypted without `--store`, and it \
             cannot restore incremental ones; install restic {major}.{minor} or later as /usr/local/bin/restic"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(more: &str, external: &str) -> Vec<String> {
        let location = Location { address: "10.0.0.5", is_on_interface: true };
        of(&Facts::debian("a", more), Roles { is_server: true, is_edge: false }, location, external.parse().ok())
    }

    #[test]
    fn usual_hosts_get_none() {
        let usual =
            "restic=0.14.0\nlive_restore=true\nmtu=9001\ndocker_mtu=1500\nrestricted=80\naddress=eth0 203.0.113.5";
        for external in ["", "10.9.0.1", "203.0.113.5"] {
            assert_eq!(warnings(usual, external), [""; 0]);
        }
    }

    #[test]
    fn names_each_drawback() {
        for (more, external, expected) in [
            ("restricted=8080", "", "port 8080"),
            ("restic=0.12.1", "", "unencrypted"),
            ("live_restore=false", "", "live-restore"),
            ("mtu=1460\ndocker_mtu=1500", "", "\"mtu\": 1460"),
            ("", "203.0.113.5", "203.0.113.5 is mapped to 10.0.0.5"),
        ] {
            let found = warnings(more, external);
            assert!(matches!(&found[..], [only] if only.contains(expected)), "{more}: {found:?}");
        }
    }
}
