//! Rebalancing instances on request.

use crate::support::*;
use cluster::apply::MoveBlocker;
use cluster::dry_run::rebalancing::{Rebalancing, StayReason, rebalance};
use cluster::scheduling::move_benefit::Gain;
use cluster::*;
use std::collections::BTreeMap;

fn rebalance_dry_run(cluster: &Cluster) -> Rebalancing {
    let before = cluster.state.clone();
    let seen = rebalance(&cluster.state, ClusterTime(cluster.now));
    assert_eq!(cluster.state, before, "the dry run changes nothing");
    seen
}

fn request_moves(cluster: &mut Cluster, seen: &Rebalancing) -> Result<Applied, Rejected> {
    let instances = seen.moves.iter().map(|it| it.instance).collect();
    cluster.submit_as("anna", Command::Move { instances })
}

/// Sets the memory per instance. A node has 8192 MiB.
fn sized(mut spec: AppSpec, mib: u64) -> AppSpec {
    spec.run.resources = Resources { cpu_milli: 10, memory_bytes: mib * MIB, disk_bytes: 0 };
    spec
}

/// Counts the desired instances per app and node.
fn instance_counts(cluster: &Cluster) -> BTreeMap<(String, String), i64> {
    let mut places = BTreeMap::new();
    for it in cluster.state.instances().filter(|it| it.is_desired()) {
        *places.entry((it.app.to_string(), it.node.to_string())).or_default() += 1;
    }
    places
}

fn lose(cluster: &mut Cluster, node: &str) {
    cluster.submit(Command::MarkLost { node: NodeId::new(node) }).unwrap();
    cluster.settle();
}

/// Completes pending agent actions one at a time, calling `look` after each.
fn step_by_step(cluster: &mut Cluster, mut look: impl FnMut(&Cluster)) {
    let is_due = |it: &&std::sync::Arc<Instance>| it.goal != Goal::Run || it.condition == Condition::Staging;
    look(cluster);
    loop {
        let todo = cluster.state.instances().find(is_due).cloned();
        let Some(todo) = todo else { return };
        let running = protocol::ObservedState::Running {
            ip: None,
            health: Health::Healthy,
            checks: Vec::new(),
            readiness: Readiness::default(),
        };
        cluster.report(todo.id, if todo.goal == Goal::Run { running } else { protocol::ObservedState::Removed });
        look(cluster);
    }
}

#[test]
fn refills_returned_node_as_planned_without_losing_capacity() {
    let mut cluster = Cluster::with_nodes(3);
    let apps = [("/web", 8, 400), ("/api", 3, 300), ("/jobs", 2, 600), ("/one", 1, 500)];
    for (name, n, mib) in apps {
        cluster.put(sized(app(name, n), mib)).unwrap();
    }
    cluster.settle();
    assert_eq!(rebalance_dry_run(&cluster), Rebalancing::default(), "a balanced cluster needs no moves");
    lose(&mut cluster, "n3");
    cluster.register("n3", &[("rack", "a")]).unwrap();
    cluster.settle();
    let before = instance_counts(&cluster);
    assert!(before.keys().all(|it| it.1 != "n3"), "nothing moves automatically: {before:?}");

    let seen = rebalance_dry_run(&cluster);
    assert!((3..=6).contains(&seen.moves.len()), "few moves: {seen:?}");
    assert!(seen.moves.iter().all(|it| it.to.as_str() == "n3"), "{seen:?}");
    assert!(seen.moves.iter().any(|it| it.app.as_str() == "/api" && matches!(it.gain, Gain::Spread(2))), "{seen:?}");
    let mut output = before.clone();
    for it in &seen.moves {
        *output.entry((it.app.to_string(), it.from.to_string())).or_default() -= 1;
        *output.entry((it.app.to_string(), it.to.to_string())).or_default() += 1;
    }
    output.retain(|_, n| *n > 0);

    request_moves(&mut cluster, &seen).unwrap();
    assert_eq!(cluster.state.moving().count(), seen.moves.len());
    step_by_step(&mut cluster, |cluster| {
        for (name, n, _) in apps {
            let all: Vec<_> = cluster.state.instances().filter(|it| it.app == id(name)).collect();
            let serving = all.iter().filter(|it| it.is_desired() && it.health == Health::Healthy).count();
            assert!(serving >= n as usize && all.len() <= 2 * n as usize, "{}", cluster.summary(name));
        }
    });
    assert_eq!(instance_counts(&cluster), output, "they move where the dry run predicted");
    assert_eq!((cluster.state.moving().count(), cluster.is_deploying()), (0, false));
    assert_eq!(rebalance_dry_run(&cluster), Rebalancing::default(), "one pass is enough");
}

#[test]
fn unmovable_instances_stay_with_reason() {
    let mut cluster = Cluster::with_nodes(1);
    let volume = PersistentVolume { container_path: "data".to_owned(), size_mib: 100, mode: VolumeMode::Rw };
    let mut db = sized(app("/db", 1), 1_000);
    db.run.volumes = vec![Volume::Persistent(volume)];
    db.policy.upgrade = UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
    cluster.put(db).unwrap();
    cluster.put(upgrade(sized(app("/tight", 2), 1_000), 50, 0)).unwrap();
    cluster.put(sized(app("/held", 1), 1_000)).unwrap();
    cluster.put(constrained(sized(app("/here", 1), 1_000), &[("hostname", Operator::Like, Some("n1"))])).unwrap();
    cluster.put(sized(app("/free", 1), 1_000)).unwrap();
    cluster.settle();
    let options = LockOptions { reason: "incident".to_owned(), link: String::new(), for_ms: None };
    cluster.submit_as("anna", Command::Lock { path: PathId::from(&id("/held")), options }).unwrap();
    cluster.register("n2", &[("rack", "b")]).unwrap();

    let seen = rebalance_dry_run(&cluster);
    assert_eq!(seen.moves.iter().map(|it| it.app.as_str()).collect::<Vec<_>>(), ["/free"], "{seen:?}");
    let why = |app: &str| seen.stays.get(&id(app));
    assert_eq!(why("/db"), Some(&StayReason::Blocked(MoveBlocker::Volume)));
    assert_eq!(why("/tight"), Some(&StayReason::Blocked(MoveBlocker::NoSpare)));
    assert!(matches!(why("/held"), Some(StayReason::Blocked(MoveBlocker::Lock(it))) if it.owner == "anna"), "{seen:?}");
    assert!(matches!(why("/here"), Some(StayReason::Rejected(_, it)) if it.contains("hostname:LIKE:n1")), "{seen:?}");
    assert_eq!(seen.stays.len(), 4, "{seen:?}");
    // Requesting more moves has no further effect.
    let all = cluster.state.instances().map(|it| it.id).collect();
    cluster.submit(Command::Move { instances: all }).unwrap();
    cluster.settle();
    let moved: Vec<_> = instance_counts(&cluster).into_keys().filter(|it| it.1 == "n2").map(|it| it.0).collect();
    assert_eq!((moved, cluster.state.moving().count()), (vec!["/free".to_owned()], 0));
}

#[test]
fn pending_move_is_dropped_when_obsolete() {
    let filled = || {
        let mut cluster = Cluster::with_nodes(1);
        cluster.put(sized(app("/web", 4), 1_000)).unwrap();
        cluster.settle();
        cluster.register("n2", &[("rack", "b")]).unwrap();
        let seen = rebalance_dry_run(&cluster);
        assert_eq!(seen.moves.len(), 2, "{seen:?}");
        (cluster, seen)
    };
    let at_home = BTreeMap::from([(("/web".to_owned(), "n1".to_owned()), 4)]);

    let (mut cluster, seen) = filled();
    request_moves(&mut cluster, &seen).unwrap();
    cluster.submit(Command::Move { instances: Vec::new() }).unwrap();
    cluster.settle();
    assert_eq!(
        (instance_counts(&cluster), cluster.summary("/web")),
        (at_home.clone(), "4 new healthy".to_owned()),
        "cancelled"
    );
    assert_eq!(cluster.submit(Command::Move { instances: Vec::new() }), Err(Rejected::NoChange));

    let (mut cluster, seen) = filled();
    lose(&mut cluster, "n2");
    request_moves(&mut cluster, &seen).unwrap();
    cluster.settle();
    assert_eq!((instance_counts(&cluster), cluster.state.moving().count()), (at_home, 0), "the other node is gone");
    cluster.register("n2", &[("rack", "b")]).unwrap();
    cluster.settle();
    assert!(instance_counts(&cluster).keys().all(|it| it.1 == "n1"), "nothing moves later");

    let (mut cluster, seen) = filled();
    request_moves(&mut cluster, &seen).unwrap();
    cluster.put(image(sized(app("/web", 4), 1_000), "web:2")).unwrap();
    cluster.settle();
    assert_eq!((cluster.summary("/web"), cluster.is_deploying()), ("4 new healthy".to_owned(), false));
    assert_eq!(cluster.state.moving().count(), 0);
}
