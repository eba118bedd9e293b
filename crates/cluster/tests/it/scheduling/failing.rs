//! Instance crashes, node loss and recovery, and invalid agent reports.

use crate::support::{Cluster, app, constrained, id, image, node};
use cluster::scheduling::explain;
use cluster::state::format_version;
use cluster::*;
use model::protocol::{Observation, ObservedState};

#[test]
fn crashed_instance_is_replaced_and_recorded() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    cluster.wait(5_000);
    let victim = cluster.wanted("/web")[0];
    cluster.crash(victim);
    assert_eq!(
        cluster.summary("/web"),
        "1 new healthy, 1 new staging, 1 new stopping",
        "a long-lived instance is replaced immediately"
    );
    let failure = cluster.app("/web").last_failure.clone().unwrap();
    assert_eq!((failure.instance, failure.kind, &*failure.text), (victim, TerminationKind::Failed, "exit code 1"));
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "2 new healthy");
}

#[test]
fn crashing_app_backs_off() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 1)).unwrap();
    let mut delays = Vec::new();
    for _ in 0..6 {
        cluster.run_agents(Health::Unknown);
        let launched = cluster.now;
        let victim = cluster.wanted("/web")[0];
        cluster.crash(victim);
        cluster.run_agents(Health::Unknown);
        while cluster.wanted("/web").is_empty() {
            cluster.wait(100);
        }
        delays.push((cluster.now - launched) / 1_000);
    }
    assert_eq!(delays, [1, 2, 4, 8, 10, 10], "doubled each time, up to the limit");
    let victim = cluster.wanted("/web")[0];
    cluster.crash(victim);
    assert_eq!(cluster.wanted("/web").len(), 0);
    let waits = explain::app(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now)).unwrap();
    assert!(waits.backoff_until.is_some());
    cluster.submit(Command::ResetBackoff { app: id("/web") }).unwrap();
    assert_eq!(cluster.wanted("/web").len(), 1, "reset by a user");
}

#[test]
fn simultaneous_exits_count_as_one_failure() {
    for (format_version, failures) in [(3, 20), (format_version::FORMAT_VERSION, 1)] {
        let mut cluster = Cluster::with_nodes(2);
        let _ = cluster.submit(Command::RaiseFormatVersion { format_version });
        cluster.put(app("/web", 20)).unwrap();
        cluster.settle();
        cluster.wait(20_000);
        // As when the Docker daemon stops.
        cluster.wanted("/web").into_iter().for_each(|it| cluster.crash(it));
        assert_eq!(cluster.app("/web").backoff.failures, failures, "level {format_version}");
    }
    // Instances that fail on every launch count individually, so that the backoff holds back many starts.
    let mut cluster = Cluster::with_nodes(2);
    let _ = cluster.submit(Command::RaiseFormatVersion { format_version: format_version::FORMAT_VERSION });
    cluster.put(app("/web", 5)).unwrap();
    cluster.run_agents(Health::Unknown);
    cluster.wanted("/web").into_iter().for_each(|it| cluster.crash(it));
    assert_eq!(cluster.app("/web").backoff.failures, 5);
}

#[test]
fn repeated_power_cuts_cause_no_backoff() {
    let after_cuts = |format_version, life_ms| {
        let mut cluster = Cluster::with_nodes(2);
        let _ = cluster.submit(Command::RaiseFormatVersion { format_version });
        cluster.put(app("/web", 3)).unwrap();
        for _ in 0..5 {
            while cluster.wanted("/web").len() < 3 {
                cluster.wait(100);
            }
            cluster.run_agents(Health::Healthy);
            cluster.wait(life_ms);
            for instance in cluster.wanted("/web") {
                let end = Termination {
                    kind: TerminationKind::Vanished,
                    exit_code: Some(255),
                    message: "found dead".to_owned(),
                };
                cluster.report(instance, ObservedState::Ended(end));
            }
            cluster.run_agents(Health::Healthy);
        }
        assert!(cluster.app("/web").last_failure.is_some(), "the failure is still recorded");
        cluster.app("/web").backoff.failures
    };
    assert_eq!(after_cuts(format_version::FORMAT_VERSION, 9_000), 0);
    assert!(after_cuts(9, 9_000) >= 5, "older format versions count them");
    assert!(
        after_cuts(format_version::FORMAT_VERSION, 0) >= 5,
        "an instance that vanishes right after each start backs off"
    );
}

#[test]
fn new_version_resets_backoff() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 1)).unwrap();
    for _ in 0..3 {
        if let Some(victim) = cluster.wanted("/web").first().copied() {
            cluster.crash(victim);
        }
        cluster.wait(3_000);
    }
    let apps = vec![(image(app("/web", 1), "web:2"), Expect::Any)];
    cluster.submit(Command::PutApps { apps, force: true }).unwrap();
    assert_eq!(cluster.app("/web").backoff, Backoff::default());
    assert!(cluster.wanted("/web").iter().any(|it| {
        let instance = cluster.state.instance(*it).unwrap();
        cluster.app("/web").is_current(instance)
    }));
}

#[test]
fn replaces_instance_after_too_many_check_failures() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    cluster.wait(5_000);
    let victim = cluster.wanted("/web")[0];
    cluster.report(
        victim,
        ObservedState::Running {
            ip: None,
            health: Health::Unhealthy,
            checks: Vec::new(),
            readiness: Readiness::default(),
        },
    );
    assert_eq!(cluster.wanted("/web").len(), 2, "unhealthy is not yet failed");
    cluster.report(
        victim,
        ObservedState::Running {
            ip: None,
            health: Health::Failed,
            checks: Vec::new(),
            readiness: Readiness::default(),
        },
    );
    assert_eq!(cluster.state.instance(victim).unwrap().goal, Goal::Stop(StopReason::Unhealthy));
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "2 new healthy");
    assert_eq!(cluster.app("/web").last_failure.as_ref().unwrap().kind, TerminationKind::Unhealthy);
}

#[test]
fn node_loss_replaces_only_its_instances() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(app("/web", 6)).unwrap();
    cluster.settle();
    let on_n1 = |cluster: &Cluster| {
        let node = cluster.state.node(&NodeId::new("n1")).unwrap().clone();
        cluster.state.instances_on(&node).map(|it| (it.id, it.goal)).collect::<Vec<_>>()
    };
    let before = cluster.wanted("/web");
    assert_eq!(on_n1(&cluster).len(), 2);
    cluster.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    cluster.settle();
    let after = cluster.wanted("/web");
    assert_eq!(after.len(), 6);
    assert_eq!(after.iter().filter(|it| before.contains(it)).count(), 4, "nothing else moved");

    // The lost node's instances keep their resources until its agent confirms their removal.
    assert_eq!(on_n1(&cluster).iter().filter(|it| it.1 == Goal::Stop(StopReason::Lost)).count(), 2);
    cluster.register("n1", &[("rack", "a")]).unwrap();
    cluster.settle();
    assert_eq!((on_n1(&cluster).len(), cluster.wanted("/web") == after), (0, true), "nothing moves when it returns");
}

#[test]
fn a_node_that_returns_in_time_keeps_its_instances() {
    let mut cluster = Cluster::with_nodes(2);
    let mut spec = app("/web", 2);
    spec.policy.unreachable = Unreachable::After { inactive_ms: 60_000, expunge_ms: 120_000 };
    cluster.put(spec).unwrap();
    cluster.settle();
    let before = cluster.wanted("/web");
    cluster.submit(Command::MarkLost { node: NodeId::new("n2") }).unwrap();
    cluster.wait(59_000);
    assert_eq!(cluster.wanted("/web"), before);
    cluster.register("n2", &[("rack", "b")]).unwrap();
    cluster.wait(60_000);
    assert_eq!(cluster.wanted("/web"), before);
    cluster.submit(Command::MarkLost { node: NodeId::new("n2") }).unwrap();
    cluster.wait(61_000);
    assert_ne!(cluster.wanted("/web"), before, "too long: replaced");
}

#[test]
fn an_app_can_be_deleted_while_its_node_is_lost() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 1)).unwrap();
    cluster.settle();
    cluster.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    cluster.submit(Command::RemoveApp { app: id("/web"), force: true }).unwrap();
    assert_eq!(cluster.summary("/web"), "gone");
    assert!(!cluster.is_deploying());
    cluster.register("n1", &[("rack", "a")]).unwrap();
    assert_eq!(cluster.state.n_instances(), 1, "its container is to be removed");
    cluster.settle();
    assert_eq!(cluster.state.n_instances(), 0);
}

#[test]
fn instance_conditions_never_regress() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 1)).unwrap();
    cluster.settle();
    cluster.wait(5_000);
    let victim = cluster.wanted("/web")[0];
    let staging = ObservedState::Staging { message: "late".to_owned() };
    cluster.report(victim, staging);
    assert_eq!(cluster.state.instance(victim).unwrap().condition, Condition::Running);
    cluster.crash(victim);
    cluster.report(
        victim,
        ObservedState::Running {
            ip: None,
            health: Health::Healthy,
            checks: Vec::new(),
            readiness: Readiness::default(),
        },
    );
    assert!(cluster.state.instance(victim).unwrap().has_ended());
}

#[test]
fn agent_can_report_only_its_own_instances() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let foreign = cluster.state.instances().find(|it| it.node == NodeId::new("n1")).unwrap().id;
    let observations = vec![Observation {
        instance: foreign,
        checks_version: Version::default(),
        trial: None,
        seen: ObservedState::Removed,
        evidence: None,
        volume_missing: false,
    }];
    let report = Command::Report { node: NodeId::new("n2"), observations, destroyed: Vec::new() };
    assert_eq!(cluster.submit(report), Err(Rejected::NoChange));
    assert!(cluster.state.instance(foreign).is_some());
}

#[test]
fn lost_node_must_register_before_reporting() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.submit(Command::MarkLost { node: NodeId::new("n1") }).unwrap();
    let report = Command::Report { node: NodeId::new("n1"), observations: Vec::new(), destroyed: Vec::new() };
    assert_eq!(cluster.submit(report), Err(Rejected::NoNode { node: NodeId::new("n1") }));
}

#[test]
fn only_lost_nodes_can_be_removed() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let node = NodeId::new("n1");
    assert_eq!(
        cluster.submit(Command::RemoveNode { node: node.clone() }),
        Err(Rejected::NodeAlive { node: node.clone() })
    );
    cluster.submit(Command::MarkLost { node: node.clone() }).unwrap();
    cluster.submit(Command::RemoveNode { node: node.clone() }).unwrap();
    cluster.settle();
    assert!(cluster.state.node(&node).is_none());
    assert_eq!(cluster.summary("/web"), "2 new healthy");
}

#[test]
fn nothing_is_placed_on_a_degraded_node() {
    let mut cluster = Cluster::with_nodes(1);
    let node = NodeId::new("n1");
    let reason = Some("Docker does not answer".to_owned());
    cluster.submit(Command::Degrade { node: node.clone(), reason, consul_error: None, clock: None }).unwrap();
    cluster.put(app("/web", 1)).unwrap();
    assert_eq!(cluster.summary("/web"), "");
    let deployment = cluster.state.deployments().next().unwrap().clone();
    let why = explain::deployment(&cluster.state, &deployment, ClusterTime(cluster.now));
    assert_eq!(
        why,
        [
            "/web: needs 1 more instance; no eligible node: 1 node is unavailable; n1: the node is degraded: Docker does not answer"
        ]
    );
    cluster.submit(Command::Degrade { node, reason: None, consul_error: None, clock: None }).unwrap();
    assert_eq!(cluster.summary("/web"), "1 new staging");
}

#[test]
fn heartbeat_timeout_never_loses_most_nodes_at_once() {
    let cluster = Cluster::with_nodes(5);
    let names: Vec<NodeId> = cluster.state.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = liveness::Liveness::new(&cluster.state, 10_000, 7_000, Timestamp(0), ClusterTime(0));
    let mut lost = |heard: &[usize], from: u64, to: u64| {
        let mut lost = Vec::new();
        for now in (from..to).step_by(500) {
            for n in heard {
                liveness.record_heartbeat(names[*n].clone(), Timestamp(now));
            }
            lost = liveness.lost(&cluster.state, Timestamp(now));
        }
        lost
    };
    assert_eq!(lost(&[0, 1, 2, 3], 0, 10_000), [], "a new leader waits");
    assert_eq!(lost(&[0, 1, 2, 3], 10_000, 11_000), [names[4].clone()]);
    assert_eq!(
        lost(&[0, 1], 11_000, 30_000),
        [],
        "three of five at once: the leader may be the one that is partitioned"
    );
    assert_eq!(lost(&[0, 1, 2, 3], 100_000, 100_500), [], "timers restart after the leader itself stalls");
}

#[test]
fn new_leader_gives_every_node_a_grace_period() {
    let cluster = Cluster::with_nodes(3);
    let names: Vec<NodeId> = cluster.state.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = liveness::Liveness::new(&cluster.state, 2_000, 5_000, Timestamp(0), ClusterTime(0));
    for now in (0..5_000).step_by(100) {
        if now % 200 == 0 && now > 500 {
            liveness.record_heartbeat(names[0].clone(), Timestamp(now));
        }
        if now == 1_000 {
            liveness.record_heartbeat(names[1].clone(), Timestamp(now));
        }
        // A node that has reached this leader gets only the normal timeout.
        let expect = if now >= 3_000 { &names[1..2] } else { &[] };
        assert_eq!(liveness.lost(&cluster.state, Timestamp(now)), expect, "at {now}");
    }
    assert_eq!(liveness.lost(&cluster.state, Timestamp(5_000)), names[1..], "the grace period has ended");
}

#[test]
fn suspected_nodes_are_lost_sooner_unless_they_heartbeat() {
    let cluster = Cluster::with_nodes(3);
    let names: Vec<NodeId> = cluster.state.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = liveness::Liveness::new(&cluster.state, 2_500, 3_000, Timestamp(0), ClusterTime(0));
    liveness.suspect(names[0].clone(), Timestamp(1_500));
    liveness.suspect(names[1].clone(), Timestamp(1_500));
    liveness.record_heartbeat(names[1].clone(), Timestamp(400));
    for now in (100..3_000).step_by(100) {
        let expect: &[_] = match now {
            ..1_500 => &[],
            1_500..2_900 => &names[..1],
            _ => &names[..2],
        };
        assert_eq!(liveness.lost(&cluster.state, Timestamp(now)), expect, "at {now}");
    }
    assert_eq!(liveness.lost(&cluster.state, Timestamp(3_000)), names);
    // The leader's own stall extends their deadlines too.
    assert_eq!(liveness.lost(&cluster.state, Timestamp(5_000)), []);
}

#[test]
fn short_leader_stall_loses_no_nodes() {
    let cluster = Cluster::with_nodes(3);
    let names: Vec<NodeId> = cluster.state.nodes().map(|it| it.id().clone()).collect();
    let mut liveness = liveness::Liveness::new(&cluster.state, 2_000, 3_000, Timestamp(0), ClusterTime(0));
    for now in (100..=10_000).step_by(100) {
        for node in &names {
            liveness.record_heartbeat(node.clone(), Timestamp(now));
        }
        assert_eq!(liveness.lost(&cluster.state, Timestamp(now)), []);
    }
    // Heartbeats from the stall have not been read yet.
    assert_eq!(liveness.lost(&cluster.state, Timestamp(11_900)), []);
    assert_eq!(liveness.lost(&cluster.state, Timestamp(12_000)), []);
}

#[test]
fn unreplaced_instances_resume_when_their_node_returns() {
    let mut cluster = Cluster::with_nodes(2);
    let mut spec = app("/web", 4);
    spec.run.resources.cpu_milli = 1_500;
    cluster.put(spec.clone()).unwrap();
    cluster.settle();
    let before = cluster.wanted("/web");
    cluster.submit(Command::MarkLost { node: NodeId::new("n2") }).unwrap();
    cluster.wait(3_600_000);
    assert_eq!(cluster.wanted("/web"), before, "there is no capacity for replacements");
    let waiting =
        explain::app(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now)).expect("the wait is explained");
    assert_eq!(waiting.count, 2);
    // Capacity for one of the two.
    let mut third = node("n3", &[]);
    third.capacity.cpu_milli = 2_000;
    cluster.submit(Command::Register { node: third }).unwrap();
    cluster.settle();
    let kept = |cluster: &Cluster| cluster.wanted("/web").iter().filter(|it| before.contains(it)).count();
    assert_eq!((cluster.wanted("/web").len(), kept(&cluster)), (4, 3));
    cluster.register("n2", &[("rack", "b")]).unwrap();
    cluster.settle();
    assert_eq!((cluster.wanted("/web").len(), kept(&cluster)), (4, 3), "only the replaced instance stopped");
    assert_eq!(cluster.summary("/web"), "4 new healthy");
}

#[test]
fn lost_instance_does_not_block_its_replacement() {
    for (field, operator, value) in
        [("rack", Operator::Unique, None), ("rack", Operator::MaxPer, Some("1")), ("hostname", Operator::Cluster, None)]
    {
        let mut cluster = Cluster::with_nodes(3);
        let n = if operator == Operator::Cluster { 1 } else { 2 };
        cluster.put(constrained(app("/web", n), &[(field, operator, value)])).unwrap();
        cluster.settle();
        let node = cluster.state.instance(cluster.wanted("/web")[0]).unwrap().node.clone();
        let rack_a = cluster.state.node(&node).unwrap().field("rack") == Some("a");
        if !rack_a && operator != Operator::Cluster {
            // The other instance is in the rack with two nodes.
            let other = cluster.state.instance(cluster.wanted("/web")[1]).unwrap().node.clone();
            cluster.submit(Command::MarkLost { node: other }).unwrap();
        } else {
            cluster.submit(Command::MarkLost { node }).unwrap();
        }
        cluster.settle();
        assert!(cluster.summary("/web").contains(&format!("{n} new healthy")), "{operator:?}");
    }
}

#[test]
fn lost_instances_follow_current_unreachable_strategy() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let before = cluster.wanted("/web");
    cluster.apply(Command::MarkLost { node: NodeId::new("n2") }).unwrap();
    // A plan made before the strategy changed.
    let on_n2 = |it: &&InstanceId| cluster.state.instance(**it).unwrap().node == NodeId::new("n2");
    let late = Step::Stop { instance: *before.iter().find(on_n2).unwrap(), reason: StopReason::Lost };
    let mut patient = app("/web", 2);
    patient.policy.unreachable = Unreachable::Disabled;
    cluster.apply(Command::PutApps { apps: vec![(patient, Expect::Any)], force: false }).unwrap();
    assert_eq!(cluster.apply(Command::Execute { steps: vec![late] }), Err(Rejected::NoChange));
    cluster.wait(3_600_000);
    assert_eq!(cluster.wanted("/web"), before);
}

#[test]
fn definition_change_resets_backoff_but_scaling_does_not() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 1)).unwrap();
    cluster.settle();
    cluster.crash(cluster.wanted("/web")[0]);
    let delayed = cluster.app("/web").backoff;
    assert_eq!(delayed.failures, 1);
    cluster.put(app("/web", 2)).unwrap();
    assert_eq!(cluster.app("/web").backoff, delayed, "scaled");
    let mut patient = app("/web", 2);
    patient.policy.backoff_ms = 2_000;
    cluster.submit(Command::PutApps { apps: vec![(patient, Expect::Any)], force: true }).unwrap();
    assert_eq!(cluster.app("/web").backoff, Backoff::default());
}
