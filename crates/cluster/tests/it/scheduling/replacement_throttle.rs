//! Throttled replacement when several apps fail their health checks together.

use crate::support::*;
use cluster::scheduling::explain;
use cluster::scheduling::replacement_throttle::PAUSE_MS;
use cluster::*;
use model::protocol::ObservedState;

/// Reports this health for the instances.
fn report_health(cluster: &mut Cluster, instances: &[InstanceId], health: Health) {
    let alive = health == Health::Healthy;
    let cause = (!alive).then(|| "timed out".to_owned());
    let check = CheckResult { alive, last_failure_cause: cause, ..CheckResult::default() };
    let seen = ObservedState::Running { ip: None, health, checks: vec![check], readiness: Readiness::default() };
    for it in instances {
        cluster.report(*it, seen.clone());
    }
}

/// Returns the desired instances and the number that are stopping.
fn wanted_and_stopping(cluster: &Cluster) -> (Vec<InstanceId>, usize) {
    let run = cluster.state.instances().filter(|it| it.is_desired()).map(|it| it.id).collect();
    (run, cluster.state.instances().filter(|it| it.goal != Goal::Run).count())
}

#[test]
fn throttles_replacements_on_overloaded_node() {
    let mut cluster = Cluster::with_nodes(1);
    for n in 0..5 {
        cluster.put(app(&format!("/a{n}"), 2)).unwrap();
    }
    cluster.settle();
    let (all, _) = wanted_and_stopping(&cluster);
    assert_eq!(all.len(), 10);
    // A few failures are treated as unrelated.
    report_health(&mut cluster, &all[..4], Health::Failed);
    assert_eq!(wanted_and_stopping(&cluster).1, 4);
    cluster.settle();
    cluster.wait(60_000);
    cluster.settle();

    let (all, _) = wanted_and_stopping(&cluster);
    assert_eq!(all.len(), 10);
    report_health(&mut cluster, &all, Health::Unhealthy);
    report_health(&mut cluster, &all, Health::Failed);
    assert_eq!(wanted_and_stopping(&cluster).1, 1, "only one is stopped");
    let left = cluster.state.instance(wanted_and_stopping(&cluster).0[0]).unwrap().clone();
    let why =
        explain::instance(&cluster.state, cluster.app(left.app.as_str()), &left, ClusterTime(cluster.now)).unwrap();
    let reported = "9 of 9 instances on n1 are failing across 5 apps, so they are replaced a few at a time: timed out";
    assert_eq!(why, format!("fail their health checks; {reported}"));
    cluster.wait(PAUSE_MS / 2);
    assert_eq!(wanted_and_stopping(&cluster).1, 1);
    cluster.wait(PAUSE_MS / 2);
    assert_eq!(wanted_and_stopping(&cluster).1, 2, "then the next one");

    // Instances that recover stay; the few others are replaced.
    let left = wanted_and_stopping(&cluster).0;
    let failed: Vec<_> =
        left.iter().copied().filter(|it| cluster.state.instance(*it).unwrap().health == Health::Failed).collect();
    let (ill, well) = failed.split_at(5);
    report_health(&mut cluster, well, Health::Healthy);
    cluster.wait(PAUSE_MS);
    assert_eq!(wanted_and_stopping(&cluster).1, 3);
    cluster.wait(PAUSE_MS);
    let (run, _) = wanted_and_stopping(&cluster);
    assert!(
        well.iter().all(|it| run.contains(it)) && !ill.iter().any(|it| run.contains(it)),
        "four failures are below the threshold"
    );
}

#[test]
fn single_broken_app_is_not_throttled() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/broken", 8)).unwrap();
    cluster.put(app("/well", 2)).unwrap();
    cluster.settle();
    let broken = cluster.wanted("/broken");
    report_health(&mut cluster, &broken, Health::Failed);
    assert_eq!(wanted_and_stopping(&cluster).1, 8);
}
