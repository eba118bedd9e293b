//! Finds the reasons why hosts cannot be set up.

use super::facts::{Docker, Facts};
use super::plan::Roles;
use crate::error::{Error, Kind, Result};
use std::collections::BTreeSet;

const KERNEL_MIN: (u32, u32) = (5, 6);
const DOCKER_MIN: (u32, u32) = (20, 10);

/// The port on which a gateway accepts its containers' connections to service addresses.
const SERVICE_PORT: u16 = 4802;

/// The programs without which only volume moves or incremental snapshots fail.
const OPTIONAL_PROGRAMS: [&str; 2] = ["restic", "rsync"];

/// Returns everything that prevents a host from taking on `roles`.
pub(crate) fn problems(facts: &Facts, roles: Roles) -> Vec<String> {
    if facts.system != "Linux" || !facts.has_systemd {
        return vec![format!("it must run Linux with systemd, and runs {} {}", facts.system, facts.kernel)];
    }
    let mut problems = Vec::new();
    if version(&facts.kernel) < KERNEL_MIN {
        problems.push(format!("Linux {} is too old; {}.{} is needed", facts.kernel, KERNEL_MIN.0, KERNEL_MIN.1));
    }
    let is_plain = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
    if facts.name.starts_with("localhost") || facts.name.is_empty() || !facts.name.chars().all(is_plain) {
        problems.push(format!("`{}` cannot be a node's name; run `hostnamectl set-hostname NAME`", facts.name));
    }
    problems.extend(docker_problem(facts));
    // The address is chosen before anything is installed.
    let is_needed = |program: &&String| match program.as_str() {
        "ip" | "ss" => true,
        other => !facts.has_apt && !OPTIONAL_PROGRAMS.contains(&other),
    };
    problems
        .extend(facts.missing.iter().filter(is_needed).map(|program| format!("`{program}` is missing; install it")));
    if let Some(dir) = &facts.leftover {
        problems.push(format!("{dir} has the data of an earlier installation; move it away"));
    }
    for port in roles.ports().into_iter().chain([SERVICE_PORT]) {
        if let Some(program) = facts.listeners.get(&port).filter(|program| *program != "ekiden" || !facts.has_joined())
        {
            problems.push(format!("{program} listens on port {port}; stop it"));
        }
    }
    problems
}

fn docker_problem(facts: &Facts) -> Option<String> {
    match &facts.docker {
        Docker::Absent if facts.has_apt => None,
        Docker::Absent => Some("Docker is missing, and the host has no apt-get; install Docker".to_owned()),
        Docker::Snap => {
            let remedy = "run `snap remove docker`, which also removes its containers and volumes";
            Some(format!("Docker's snap cannot start containers with no-new-privileges; {remedy}"))
        }
        Docker::Client => Some("it has a `docker` command but no `dockerd`; install Docker, or remove it".to_owned()),
        Docker::Version(found) if version(found) < DOCKER_MIN => {
            Some(format!("Docker {found} is too old; {}.{} is needed", DOCKER_MIN.0, DOCKER_MIN.1))
        }
        Docker::Version(_) => None,
    }
}

/// Returns the major and minor number.
pub(super) fn version(text: &str) -> (u32, u32) {
    let mut numbers = text.split(|c: char| !c.is_ascii_digit()).map(|digits| digits.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

/// Returns a problem if the host at `index` has the name of an earlier one.
pub(crate) fn repeated_name(hosts: &[&Facts], index: usize) -> Option<String> {
    let name = &hosts[index].name;
    hosts[..index].iter().any(|earlier| earlier.name == *name).then(|| {
        format!("another host is also named {name}; list each host once, or run `hostnamectl set-hostname NAME`")
    })
}

/// Returns a problem if a host has joined another cluster than that of `seed`.
pub(crate) fn other_cluster(facts: &Facts, seed: Option<&Facts>) -> Option<String> {
    let is_foreign = |own: &BTreeSet<String>| seed.is_none_or(|seed| seed.certificates.is_disjoint(own));
    let has_foreign_agent = facts.is_node && is_foreign(&facts.agent_certificates);
    if facts.is_server && !is_foreign(&facts.certificates) {
        // A backup of another cluster was restored on its server.
        return has_foreign_agent.then(|| {
            "its agent belongs to another cluster than its server; if that cluster is gone, run `systemctl stop \
             ekiden-agent ekiden-gateway` there, and move /var/lib/ekiden/agent, which holds its volumes, and \
             /var/lib/ekiden/gateway away"
                .to_owned()
        });
    }
    (facts.is_server || has_foreign_agent).then(|| {
        let remedy =
            format!("to extend that one, use `ekiden node add`, and to leave it, `ekiden node retire {}`", facts.name);
        format!("it is already in a cluster; {remedy}")
    })
}

/// Fails with one line for each problem, if there is any.
pub(crate) fn refuse(lines: Vec<String>) -> Result<()> {
    if lines.is_empty() {
        return Ok(());
    }
    let error = Error::new(Kind::Invalid, "not all hosts can be used; nothing was changed");
    Err(lines.into_iter().fold(error, Error::detail))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: Roles = Roles { is_server: true, is_edge: true };

    #[test]
    fn accepts_usual_hosts() {
        for more in
            ["", "missing=iptables\nmissing=rsync", "docker=20.10.24+dfsg1", "docker=28.5.2", "listener=22 sshd"]
        {
            assert_eq!(problems(&Facts::debian("a", more), ALL), [""; 0], "{more}");
        }
        let without_apt = Facts { has_apt: false, ..Facts::debian("a", "docker=27.0.1\nmissing=restic") };
        assert_eq!(problems(&without_apt, ALL), [""; 0]);
    }

    #[test]
    fn names_each_obstacle() {
        for (more, expected) in [
            ("system=FreeBSD", "Linux with systemd"),
            ("kernel=5.4.0-150-generic", "Linux 5.4.0-150-generic is too old"),
            ("name=localhost.localdomain", "set-hostname"),
            ("name=a\"b", "set-hostname"),
            ("docker=snap", "snap remove docker"),
            ("docker=client", "no `dockerd`"),
            ("docker=19.03.15", "Docker 19.03.15 is too old"),
            ("missing=ip", "`ip` is missing"),
            ("leftover=/var/lib/ekiden/agent", "earlier installation"),
            ("listener=80 nginx", "nginx listens on port 80"),
            ("listener=8080 ekiden", "ekiden listens on port 8080"),
        ] {
            let found = problems(&Facts::debian("a", more), ALL);
            assert!(matches!(&found[..], [only] if only.contains(expected)), "{more}: {found:?}");
        }
        let without_apt = Facts { has_apt: false, ..Facts::debian("a", "missing=iptables") };
        assert_eq!(problems(&without_apt, ALL).len(), 2);
    }

    #[test]
    fn port_is_free_if_unneeded_or_already_ours() {
        let plain = Roles { is_server: false, is_edge: false };
        assert_eq!(problems(&Facts::debian("a", "listener=80 nginx\nlistener=8080 java"), plain), [""; 0]);
        assert_eq!(problems(&Facts::debian("a", "role=server\nlistener=8080 ekiden"), ALL), [""; 0]);
    }

    #[test]
    fn recognises_clusters_by_their_ca() {
        let seed = Facts::debian("a", "role=server\ncertificate=a\ncertificate=ca");
        let ours = Facts::debian("b", "role=agent\nagent_certificate=b\nagent_certificate=ca");
        let theirs = Facts::debian("b", "role=agent\nagent_certificate=b\nagent_certificate=other");
        assert!(other_cluster(&ours, Some(&seed)).is_none() && other_cluster(&Facts::debian("b", ""), None).is_none());
        assert!(other_cluster(&theirs, Some(&seed)).is_some() && other_cluster(&ours, None).is_some());
    }

    #[test]
    fn restored_server_does_not_hide_a_foreign_agent() {
        let host = Facts::debian("a", "role=server\ncertificate=ca\nrole=agent\nagent_certificate=other");
        assert!(other_cluster(&host, Some(&host)).unwrap().contains("/var/lib/ekiden/gateway"));
    }
}
