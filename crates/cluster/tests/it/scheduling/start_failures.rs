//! How the scheduler reacts to nodes that start nothing, and to apps that start nowhere.

use crate::support::*;
use cluster::scheduling::explain;
use cluster::state::format_version;
use cluster::*;
use model::protocol::ObservedState;

/// Lets all agents act once, then advances two seconds. Starts fail on `bad` nodes and for `broken` apps.
fn run_round(cluster: &mut Cluster, bad: &[&str], broken: &[&str]) {
    for it in cluster.state.instances().cloned().collect::<Vec<_>>() {
        let fails = bad.contains(&it.node.as_str()) || broken.contains(&it.app.as_str());
        let end =
            Termination { kind: TerminationKind::NotStarted, exit_code: None, message: "no free network".to_owned() };
        let (health, checks, readiness) = (Health::Healthy, Vec::new(), Readiness::default());
        let seen = match (&it.goal, &it.condition) {
            (Goal::Stop(_), _) => ObservedState::Removed,
            (Goal::Run, Condition::Staging) if fails => ObservedState::Ended(end),
            (Goal::Run, Condition::Staging) => ObservedState::Running { ip: None, health, checks, readiness },
            _ => continue,
        };
        cluster.report(it.id, seen);
    }
    cluster.wait(2_000);
}

fn run_rounds(cluster: &mut Cluster, n: usize, bad: &[&str], broken: &[&str]) {
    (0..n).for_each(|_| run_round(cluster, bad, broken));
}

fn count_on_node(cluster: &Cluster, app: &str, node: &str) -> usize {
    cluster.wanted(app).iter().filter(|it| cluster.state.instance(**it).unwrap().node.as_str() == node).count()
}

fn degraded(cluster: &Cluster) -> Vec<&str> {
    cluster.state.nodes().filter(|it| it.degraded().is_some()).map(|it| it.id().as_str()).collect()
}

#[test]
fn app_moves_to_working_nodes() {
    let mut cluster = Cluster::with_nodes(4);
    cluster.put(app("/web", 4)).unwrap();
    run_rounds(&mut cluster, 4, &["n1", "n2"], &[]);
    assert_eq!(cluster.summary("/web"), "4 new healthy");
    assert!(!cluster.is_deploying());
    assert_eq!(degraded(&cluster), [""; 0], "one app's failures do not prove that a node is faulty");
}

#[test]
fn app_avoids_failed_node_after_long_backoff() {
    let mut cluster = Cluster::with_nodes(2);
    let mut spec = app("/web", 2);
    (spec.policy.backoff_ms, spec.policy.backoff_max_ms) = (300_000, 300_000);
    cluster.put(spec).unwrap();
    run_round(&mut cluster, &["n1"], &[]);
    assert_eq!(
        (count_on_node(&cluster, "/web", "n1"), count_on_node(&cluster, "/web", "n2")),
        (0, 1),
        "one has failed, and is not replaced yet"
    );
    cluster.wait(300_000);
    assert_eq!(count_on_node(&cluster, "/web", "n2"), 2, "the other node is emptier, but starts fail there");
}

#[test]
fn never_healthy_instance_is_replaced_elsewhere_without_blaming_node() {
    let (never, once) = (None, Some(Timestamp(1)));
    for (format_version, first_success, n_there) in
        [(format_version::FORMAT_VERSION, never, 0), (format_version::FORMAT_VERSION, once, 1), (7, never, 1)]
    {
        let mut cluster = Cluster::with_nodes(3);
        cluster.submit(Command::RaiseFormatVersion { format_version }).unwrap();
        for name in ["/a", "/b", "/c"] {
            cluster.put(app(name, 3)).unwrap();
            let ill = cluster.state.instances().find(|it| it.app == id(name) && it.node.as_str() == "n1").unwrap().id;
            let checks = vec![CheckResult { first_success, ..CheckResult::default() }];
            cluster.report(
                ill,
                ObservedState::Running { ip: None, health: Health::Failed, checks, readiness: Readiness::default() },
            );
            cluster.settle();
            cluster.wait(5_000);
            cluster.settle();
            assert_eq!(cluster.summary(name), "3 new healthy");
            assert_eq!(
                count_on_node(&cluster, name, "n1"),
                n_there,
                "{name} at level {format_version}, healthy at {first_success:?}"
            );
        }
        assert_eq!(cluster.state.node(&NodeId::new("n1")).unwrap().trouble, None);
    }
}

#[test]
fn failing_node_cools_down_and_is_probed_with_one_instance() {
    let mut cluster = Cluster::with_nodes(3);
    for app_name in ["/a", "/b", "/c"] {
        cluster.put(app(app_name, 3)).unwrap();
    }
    run_rounds(&mut cluster, 4, &["n1"], &[]);
    assert_eq!(["/a", "/b", "/c"].map(|it| cluster.summary(it)), ["3 new healthy"; 3]);
    assert_eq!(degraded(&cluster), ["n1"]);
    let reason = cluster.state.node(&NodeId::new("n1")).unwrap().degraded().unwrap();
    assert_eq!(
        reason,
        "3 apps failed to start here but started on other nodes; last: Docker returned an error: no free network"
    );

    cluster.put(app("/d", 3)).unwrap();
    assert_eq!(count_on_node(&cluster, "/d", "n1"), 0, "it gets no new instances");
    let reported = {
        let mut huge = app("/huge", 1);
        huge.run.resources.cpu_milli = 3_900;
        cluster.put(huge).unwrap();
        explain::app(&cluster.state, cluster.app("/huge"), ClusterTime(cluster.now)).unwrap().nodes
    };
    assert!(reported[0].2.starts_with("the node is degraded, next attempt in "), "{reported:?}");
    assert!(reported[0].2.ends_with(&reason), "{reported:?}");
    cluster.submit(Command::RemoveApp { app: id("/huge"), force: true }).unwrap();

    cluster.wait(20_000);
    cluster.put(app("/e", 3)).unwrap();
    cluster.put(app("/f", 3)).unwrap();
    assert_eq!(
        count_on_node(&cluster, "/e", "n1") + count_on_node(&cluster, "/f", "n1"),
        1,
        "it is probed with one instance"
    );
    run_rounds(&mut cluster, 2, &["n1"], &[]);
    assert_eq!(
        count_on_node(&cluster, "/e", "n1") + count_on_node(&cluster, "/f", "n1"),
        0,
        "the probe failed, so it cools down again"
    );
    assert_eq!([cluster.summary("/e"), cluster.summary("/f")], ["3 new healthy"; 2]);

    cluster.wait(40_000);
    cluster.put(app("/g", 3)).unwrap();
    assert_eq!(count_on_node(&cluster, "/g", "n1"), 1);
    run_rounds(&mut cluster, 2, &[], &[]);
    assert_eq!(degraded(&cluster), [""; 0], "an instance has started there");
    cluster.put(app("/h", 3)).unwrap();
    run_rounds(&mut cluster, 2, &[], &[]);
    assert_eq!(cluster.summary("/h"), "3 new healthy");
}

#[test]
fn broken_apps_degrade_no_nodes() {
    let mut cluster = Cluster::with_nodes(3);
    for app_name in ["/x", "/y", "/z", "/web"] {
        cluster.put(app(app_name, 2)).unwrap();
    }
    run_rounds(&mut cluster, 30, &[], &["/x", "/y", "/z"]);
    assert_eq!(degraded(&cluster), [""; 0]);
    // Their image becomes available, which does not implicate any node either.
    run_rounds(&mut cluster, 10, &[], &[]);
    assert_eq!(degraded(&cluster), [""; 0]);
    assert_eq!(cluster.summary("/x"), "2 new healthy");
}

#[test]
fn failure_history_survives_snapshot_and_decays() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(app("/web", 3)).unwrap();
    run_rounds(&mut cluster, 3, &["n1"], &[]);
    let trouble = cluster.state.node(&NodeId::new("n1")).unwrap().trouble.clone().unwrap();
    assert!(trouble.decayed_total(ClusterTime(cluster.now)) > 0);
    assert_eq!(trouble.decayed_total(ClusterTime(cluster.now + 36_000_000)), 0);
    assert_eq!(cluster.state.clone().indexed(), cluster.state);
}

#[test]
fn failure_history_follows_renamed_node() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(app("/web", 3)).unwrap();
    run_rounds(&mut cluster, 1, &["n1"], &[]);
    let (old, new) = (NodeId::new("n1"), NodeId::new("moved"));
    let now = ClusterTime(cluster.now);
    let failures = cluster.app("/web").avoided_nodes.failures_on(&old, now);
    assert!(failures > 0);
    let renamed = NodeDescription { id: new.clone(), ..(*cluster.state.node(&old).unwrap().description).clone() };
    cluster.submit(Command::Register { node: renamed }).unwrap();
    let avoided_nodes = &cluster.app("/web").avoided_nodes;
    assert_eq!((avoided_nodes.failures_on(&new, now), avoided_nodes.failures_on(&old, now)), (failures, 0));
}

#[test]
fn unstarted_resident_is_not_bound_to_failing_node() {
    let mut cluster = Cluster::with_nodes(3);
    let mut spec = app("/db", 1);
    spec.run.volumes = vec![Volume::Persistent(PersistentVolume {
        container_path: "data".to_owned(),
        size_mib: 100,
        mode: VolumeMode::Rw,
    })];
    cluster.put(spec).unwrap();
    let first = cluster.state.instance(cluster.wanted("/db")[0]).unwrap().node.clone();
    run_rounds(&mut cluster, 4, &[first.as_str()], &[]);
    assert_eq!(cluster.summary("/db"), "1 new healthy");
    assert_eq!(count_on_node(&cluster, "/db", first.as_str()), 0);
    assert_eq!(cluster.app("/db").reservations.len(), 1);
}
