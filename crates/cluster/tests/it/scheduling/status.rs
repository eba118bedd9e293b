//! Each app status and its reason.

use crate::support::{Cluster, MIB, app, id, image};
use cluster::scheduling::explain;
use cluster::scheduling::status::{self, RULES, Status, StatusKind};
use cluster::*;
use model::protocol::ObservedState;

fn status_of(cluster: &Cluster, name: &str) -> Status {
    status::of(&cluster.state, cluster.app(name), ClusterTime(cluster.now))
}

/// Returns the status followed by its reason.
fn status_line(cluster: &Cluster, name: &str) -> String {
    let Status { word, reason, .. } = status_of(cluster, name);
    format!("{} {reason}", word.name()).trim_end().to_owned()
}

fn running(health: Health) -> ObservedState {
    ObservedState::Running { ip: None, health, checks: Vec::new(), readiness: Readiness::default() }
}

fn not_started(message: &str) -> ObservedState {
    ObservedState::Ended(Termination {
        kind: TerminationKind::NotStarted,
        exit_code: None,
        message: message.to_owned(),
    })
}

#[test]
fn healthy_app_alternates_between_deploying_and_running() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    let accepted = cluster.app("/web").current.version;
    assert_eq!(
        (status_line(&cluster, "/web"), status_of(&cluster, "/web").since),
        ("deploying 0 of 2".to_owned(), accepted)
    );
    cluster.settle();
    let since = status_of(&cluster, "/web").since;
    assert_eq!(status_line(&cluster, "/web"), "running");
    assert!(since > accepted, "it dates from when all instances became healthy");
    cluster.wait(60_000);
    assert_eq!(status_of(&cluster, "/web").since, since);
    cluster.put(image(app("/web", 2), "web:2")).unwrap();
    cluster.run_agents(Health::Unknown);
    assert_eq!(status_line(&cluster, "/web"), "deploying 0 of 2");
    cluster.settle();
    assert_eq!(status_line(&cluster, "/web"), "deploying 0 of 2", "not healthy yet");
    for it in cluster.wanted("/web") {
        cluster.report(it, running(Health::Healthy));
    }
    cluster.settle();
    assert_eq!(status_line(&cluster, "/web"), "running");
    cluster.put(image(app("/web", 0), "web:2")).unwrap();
    assert_eq!(status_line(&cluster, "/web"), "deploying stopping");
    cluster.settle();
    assert_eq!(status_line(&cluster, "/web"), "suspended");
}

#[test]
fn unplaceable_app_waits_with_most_common_reason() {
    let mut cluster = Cluster::with_nodes(3);
    let mut large = app("/large", 1);
    large.run.resources.memory_bytes = 16_384 * MIB;
    cluster.put(large.clone()).unwrap();
    let accepted = cluster.app("/large").current.version;
    assert_eq!(status_line(&cluster, "/large"), "waiting memory");
    cluster.wait(300_000);
    assert_eq!(status_of(&cluster, "/large").since, accepted);
    let queued = explain::app(&cluster.state, cluster.app("/large"), ClusterTime(cluster.now)).unwrap();
    assert_eq!((queued.since, queued.count), (accepted, 1), "the queue agrees");

    let mut alone = Cluster::with_nodes(0);
    alone.put(app("/web", 1)).unwrap();
    assert_eq!(status_line(&alone, "/web"), "waiting no node");
}

#[test]
fn repeated_crashes_are_one_crash_loop() {
    let mut cluster = Cluster::with_nodes(1);
    let mut spec = app("/web", 1);
    spec.policy.health_checks.clear();
    cluster.put(spec).unwrap();
    let mut first = None;
    for n in 1..=6 {
        cluster.run_agents(Health::Unknown);
        // It is briefly healthy.
        cluster.wait(100);
        let word = status_of(&cluster, "/web").word;
        assert_eq!(word == StatusKind::CrashLooping, n > 2, "try {n}: {word:?}");
        cluster.crash(cluster.wanted("/web")[0]);
        let Status { since, restarts, next_retry, reason, word } = status_of(&cluster, "/web");
        let first = *first.get_or_insert(since);
        assert_eq!((word == StatusKind::CrashLooping, restarts, &*reason), (n > 1, n, "exit code 1"), "failure {n}");
        assert_eq!(since, first, "failure {n}");
        assert!(next_retry.is_some_and(|it| it.0 > cluster.now), "failure {n}");
        cluster.run_agents(Health::Unknown);
        while cluster.wanted("/web").is_empty() {
            cluster.wait(100);
        }
    }
    cluster.run_agents(Health::Unknown);
    assert_eq!(status_of(&cluster, "/web").word, StatusKind::CrashLooping, "it may still crash again");
    cluster.wait(5_000);
    let Status { word, restarts, next_retry, .. } = status_of(&cluster, "/web");
    assert_eq!((word, restarts, next_retry), (StatusKind::Running, 6, None));
    cluster.put(image(app("/web", 1), "web:2")).unwrap();
    assert_eq!(status_of(&cluster, "/web").restarts, 0, "a new definition resets the count");
}

#[test]
fn simultaneous_crashes_are_not_a_loop() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 10)).unwrap();
    cluster.settle();
    cluster.wait(600_000);
    // As in a reboot, all instances exit together.
    for it in cluster.wanted("/web") {
        cluster.crash(it);
        assert!(status_line(&cluster, "/web").starts_with("degraded"), "{}", status_line(&cluster, "/web"));
    }
    cluster.settle();
    let Status { word, restarts, .. } = status_of(&cluster, "/web");
    assert_eq!((word, restarts), (StatusKind::Running, 10));
}

#[test]
fn start_failure_is_delayed_until_it_starts() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 1)).unwrap();
    for n in 1..4 {
        cluster.report(cluster.wanted("/web")[0], not_started("image web:1 cannot be pulled: no such host"));
        assert_eq!(status_line(&cluster, "/web"), "delayed image");
        cluster.run_agents(Health::Unknown);
        while cluster.wanted("/web").is_empty() {
            cluster.wait(100);
        }
        assert_eq!(
            (status_line(&cluster, "/web"), status_of(&cluster, "/web").restarts),
            ("delayed image".to_owned(), n),
            "during a retry"
        );
    }
    cluster.settle();
    cluster.wait(5_000);
    assert_eq!(status_line(&cluster, "/web"), "running");
}

#[test]
fn unhealthy_instance_degrades_the_app() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 3)).unwrap();
    cluster.settle();
    cluster.report(cluster.wanted("/web")[0], running(Health::Unhealthy));
    assert_eq!(status_line(&cluster, "/web"), "degraded 2 of 3");
    cluster.report(cluster.wanted("/web")[0], running(Health::Healthy));
    assert_eq!(status_line(&cluster, "/web"), "running");
}

#[test]
fn app_waiting_for_lost_node_is_lost() {
    let mut cluster = Cluster::with_nodes(2);
    let mut spec = app("/web", 2);
    spec.policy.unreachable = Unreachable::Disabled;
    cluster.put(spec).unwrap();
    cluster.put(app("/other", 2)).unwrap();
    cluster.settle();
    cluster.submit(Command::MarkLost { node: NodeId::new("n2") }).unwrap();
    let lost = cluster.state.time();
    cluster.settle();
    cluster.wait(60_000);
    assert_eq!(
        (status_line(&cluster, "/web"), status_line(&cluster, "/other")),
        ("lost node n2".to_owned(), "running".to_owned())
    );
    assert!(status_of(&cluster, "/web").since <= lost);
    cluster.register("n2", &[("rack", "b")]).unwrap();
    assert_eq!(status_line(&cluster, "/web"), "running");
}

#[test]
fn app_waiting_for_its_turn_is_deploying() {
    let mut cluster = Cluster::with_nodes(1);
    let mut web = app("/web", 1);
    web.policy.dependencies = vec![PathId::from(&id("/db"))];
    let apps = vec![(app("/db", 1), Expect::Any), (web, Expect::Any)];
    cluster.submit(Command::PutApps { apps, force: false }).unwrap();
    assert_eq!(status_line(&cluster, "/web"), "deploying waiting for its turn");
    cluster.submit(Command::RemoveApp { app: id("/web"), force: true }).unwrap();
    cluster.settle();
    assert_eq!(status_line(&cluster, "/db"), "running");
}

#[test]
fn documented_table_matches_rules() {
    let text = include_str!("../../../../../docs/reference/events-and-statuses.md");
    let rows: Vec<&str> = text.lines().filter(|it| it.starts_with("| `")).collect();
    let rules = RULES.iter().map(|it| format!("| `{}` | {} |", it.word.name(), it.description));
    assert_eq!(rows, rules.collect::<Vec<_>>());
    assert_eq!(RULES.map(|it| it.word), StatusKind::ALL);
}

#[test]
fn no_node_is_ready_only_if_none_is() {
    use cluster::scheduling::place::Reason;
    let mut declined = std::collections::BTreeMap::from([(Reason::AgentMaintenance, 2)]);
    assert_eq!(status::top_rejection_reason(&declined), "no node is ready");
    declined.insert(Reason::UnfulfilledConstraint, 1);
    assert_eq!(status::top_rejection_reason(&declined), "constraint");
}
