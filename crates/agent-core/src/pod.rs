//! Combines the states of an instance's containers into one.
//!
//! | the pod's containers | the instance |
//! |---|---|
//! | none exists | absent |
//! | one exited, or the network container is gone | exited, with the first exit's status; the others must stop |
//! | all are running | running |
//! | otherwise (some not created or not started) | created |

use super::{Container, ContainerOrigin, Exit, ListedContainer, ListedState};
use model::InstanceId;
use std::collections::BTreeMap;

/// One container of an instance, identified by its labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstanceContainer {
    /// Its role in the instance.
    pub role: ContainerRole,
    /// Its state. The exit status may be unknown.
    pub container: Container,
    /// Its exit time from Docker (RFC 3339, UTC). Empty if it has not exited or the time is unknown.
    pub ended_at: String,
}

/// A container's role in its instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContainerRole {
    /// The only container of an app.
    Sole,
    /// The container that holds a pod's shared network.
    Network {
        /// The names of the other containers, in definition order.
        members: Vec<String>,
    },
    /// A user-defined container of a pod.
    Member(String),
}

/// Combines the states of an instance's containers.
pub fn fold(parts: &[InstanceContainer]) -> Container {
    if let Some(sole) = parts.iter().find(|it| it.role == ContainerRole::Sole) {
        return sole.container.clone();
    }
    if parts.iter().all(|it| it.container == Container::Absent) {
        return Container::Absent;
    }
    let mut network = &Container::Absent;
    let mut expected: &[String] = &[];
    let mut members: Vec<(&str, &InstanceContainer)> = Vec::new();
    for part in parts {
        match &part.role {
            ContainerRole::Sole => {}
            ContainerRole::Network { members } => (network, expected) = (&part.container, members),
            ContainerRole::Member(name) => members.push((name, part)),
        }
    }
    let is_running = |it: &Container| matches!(it, Container::Running { .. });
    let others_running = parts.iter().any(|it| is_running(&it.container));
    let mut ended: Vec<_> = members.iter().filter(|it| matches!(it.1.container, Container::Exited(_))).collect();
    ended.sort_by_key(|it| timestamp_sort_key(&it.1.ended_at));
    if let Some((name, part)) = ended.first()
        && let Container::Exited(exit) = &part.container
    {
        return Container::Exited(Exit { container: (*name).to_owned(), others_running, ..exit.clone() });
    }
    match network {
        Container::Exited(exit) => {
            let error = "the pod's network container exited".to_owned();
            Container::Exited(Exit { error, others_running, ..exit.clone() })
        }
        Container::Absent if others_running => {
            let error = "the pod's network container is gone".to_owned();
            Container::Exited(Exit { error, others_running, ..Exit::default() })
        }
        Container::Running { .. }
            if expected
                .iter()
                .all(|it| members.iter().any(|(name, part)| name == it && is_running(&part.container))) =>
        {
            network.clone()
        }
        _ => Container::Created,
    }
}

/// Combines Docker's container list into one entry per instance.
pub fn fold_list(parts: Vec<(InstanceId, ContainerOrigin, InstanceContainer)>) -> Vec<ListedContainer> {
    let mut instances: BTreeMap<InstanceId, (ContainerOrigin, Vec<InstanceContainer>)> = BTreeMap::new();
    for (instance, origin, part) in parts {
        instances.entry(instance).or_insert_with(|| (origin, Vec::new())).1.push(part);
    }
    let listed = |(instance, (origin, parts)): (InstanceId, (ContainerOrigin, Vec<InstanceContainer>))| {
        let listing = match fold(&parts) {
            Container::Absent => return None,
            Container::Created => ListedState::Created,
            Container::Running { ip, ipv6 } => ListedState::Running { ip, ipv6 },
            Container::Exited(_) => ListedState::Exited,
        };
        Some(ListedContainer { instance, listing, origin })
    };
    instances.into_iter().filter_map(listed).collect()
}

/// Returns a sort key for a Docker timestamp, which omits trailing zeros in the fraction. Unknown times sort last.
fn timestamp_sort_key(text: &str) -> (bool, &str, u64) {
    let text = text.trim_end_matches('Z');
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
    let padded: String = fraction.chars().chain(std::iter::repeat('0')).take(9).collect();
    (text.is_empty(), seconds, padded.parse().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterId;

    fn running(ip: &str) -> Container {
        Container::Running { ip: Some(ip.to_owned()).filter(|it| !it.is_empty()), ipv6: None }
    }

    fn exited(code: i64) -> Container {
        Container::Exited(Exit { code: Some(code), ..Exit::default() })
    }

    fn network(container: Container) -> InstanceContainer {
        let role = ContainerRole::Network { members: vec!["web".into(), "log".into()] };
        InstanceContainer { role, container, ended_at: String::new() }
    }

    fn member(name: &str, container: Container) -> InstanceContainer {
        InstanceContainer { role: ContainerRole::Member(name.into()), container, ended_at: String::new() }
    }

    #[test]
    fn pod_runs_when_all_run_and_exits_when_one_does() {
        use Container::{Absent, Created};
        let ended = |container: &str, code: Option<i64>, error: &str, others_running: bool| {
            let (container, error) = (container.to_owned(), error.to_owned());
            Container::Exited(Exit { code, error, container, others_running, ..Exit::default() })
        };
        let up = || running("172.17.0.2");
        let no_network = "the pod's network container is gone";
        let dead_network = "the pod's network container exited";
        for (what, parts, expect) in [
            ("nothing", vec![], Absent),
            ("all of it gone", vec![network(Absent), member("web", Absent)], Absent),
            ("an app", vec![InstanceContainer { role: ContainerRole::Sole, ..network(exited(3)) }], exited(3)),
            ("all run", vec![network(up()), member("log", running("")), member("web", running(""))], up()),
            ("half made", vec![network(Created)], Created),
            ("one is not made", vec![network(up()), member("web", running(""))], Created),
            ("one is not started", vec![network(up()), member("web", running("")), member("log", Created)], Created),
            ("only a member is left", vec![member("web", Created)], Created),
            (
                "one ended",
                vec![network(up()), member("web", running("")), member("log", exited(3))],
                ended("log", Some(3), "", true),
            ),
            (
                "one ended before the other was started",
                vec![network(up()), member("web", exited(1)), member("log", Created)],
                ended("web", Some(1), "", true),
            ),
            (
                "all ended",
                vec![network(exited(137)), member("web", exited(0)), member("log", exited(143))],
                ended("web", Some(0), "", false),
            ),
            (
                "the network ended",
                vec![network(exited(137)), member("web", running("")), member("log", running(""))],
                ended("", Some(137), dead_network, true),
            ),
            ("the network is gone", vec![member("web", running(""))], ended("", None, no_network, true)),
        ] {
            assert_eq!(fold(&parts), expect, "{what}");
        }
    }

    #[test]
    fn pod_reports_first_exit() {
        for (web, log, first) in [
            ("2026-11-21T09:00:00.1Z", "2026-11-21T09:00:00.09Z", "log"),
            ("2026-11-21T09:00:00.1Z", "2026-11-21T09:00:00.123456789Z", "web"),
            ("2026-11-21T09:00:00Z", "2026-11-21T08:59:59.9Z", "log"),
            ("", "2026-11-21T08:59:59.9Z", "log"),
        ] {
            let at = |name, ended_at: &str| InstanceContainer { ended_at: ended_at.into(), ..member(name, exited(1)) };
            let Container::Exited(exit) = fold(&[network(exited(137)), at("web", web), at("log", log)]) else {
                panic!("expected an exit")
            };
            assert_eq!(exit.container, first, "{web} {log}");
        }
    }

    #[test]
    fn lists_each_instance_once() {
        let id = |n| InstanceId::derive(ClusterId(7), 1, n);
        let sole = |container| InstanceContainer { role: ContainerRole::Sole, ..network(container) };
        let parts = vec![
            (id(1), member("web", running(""))),
            (id(2), sole(exited(0))),
            (id(1), network(running("172.17.0.2"))),
            (id(1), member("log", running(""))),
            (id(3), sole(Container::Created)),
        ];
        let parts = parts.into_iter().map(|(id, part)| (id, ContainerOrigin::default(), part)).collect();
        let listing = |n, listing| ListedContainer { instance: id(n), listing, origin: ContainerOrigin::default() };
        let pod = ListedState::Running { ip: Some("172.17.0.2".into()), ipv6: None };
        assert_eq!(
            fold_list(parts),
            [listing(1, pod), listing(2, ListedState::Exited), listing(3, ListedState::Created)]
        );
    }
}
