//! Paused deployments make no progress but keep their instance count.

use crate::support::{Cluster, app, id, image, upgrade};
use cluster::scheduling::explain;
use cluster::*;

/// Returns a cluster that is updating four instances of `/web` one at a time, with one done.
fn half_way() -> (Cluster, DeploymentId) {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(upgrade(app("/web", 4), 100, 0)).unwrap();
    cluster.settle();
    let applied = cluster.put(image(upgrade(app("/web", 4), 100, 0), "web:2")).unwrap();
    cluster.run_agents(Health::Healthy);
    assert_eq!(cluster.summary("/web"), "1 new healthy, 3 old healthy, 1 old stopping");
    (cluster, applied.deployment.unwrap())
}

/// Counts the instances of each image, excluding those that are stopping.
fn images(cluster: &Cluster) -> Vec<(String, usize)> {
    let app = cluster.app("/web");
    let all = cluster.state.instances_of(app).filter(|it| it.is_desired());
    let mut images: Vec<String> = all.map(|it| app.versions[&it.run].spec.run.image.clone()).collect();
    images.sort();
    let mut counted: Vec<(String, usize)> = Vec::new();
    for image in images {
        match counted.last_mut().filter(|it| it.0 == image) {
            Some(last) => last.1 += 1,
            None => counted.push((image, 1)),
        }
    }
    counted
}

fn image_counts(expect: &[(&str, usize)]) -> Vec<(String, usize)> {
    expect.iter().map(|(image, n)| ((*image).to_owned(), *n)).collect()
}

#[test]
fn paused_deployment_changes_nothing_and_resumes() {
    let (mut cluster, deployment) = half_way();
    cluster.submit(Command::Pause { deployment }).unwrap();
    cluster.settle();
    cluster.wait(3_600_000);
    cluster.settle();
    assert_eq!(images(&cluster), image_counts(&[("web:1", 3), ("web:2", 1)]));
    let record = cluster.state.deployment(deployment).unwrap();
    assert!(record.is_active() && record.due().is_none(), "its deadline is suspended");
    let reported = explain::deployment(&cluster.state, record, ClusterTime(cluster.now));
    assert!(reported[0].starts_with("paused by the control plane at "), "{reported:?}");

    cluster.submit(Command::Continue { deployment }).unwrap();
    assert!(cluster.state.deployment(deployment).unwrap().due().is_some_and(|it| it.0 > cluster.now + 500_000));
    cluster.settle();
    assert_eq!(cluster.state.deployment(deployment).unwrap().outcome, Some(Outcome::Succeeded));
    assert_eq!(images(&cluster), image_counts(&[("web:2", 4)]));
}

#[test]
fn progress_during_pause_counts_after_resume() {
    let mut cluster = Cluster::with_nodes(3);
    let deployment = cluster.put(app("/web", 2)).unwrap().deployment.unwrap();
    cluster.submit(Command::Pause { deployment }).unwrap();
    cluster.run_agents(Health::Healthy);
    assert_eq!(cluster.summary("/web"), "2 new healthy");
    let steps = plan(&cluster.state, &mut WorkQueue::everything(&cluster.state), ClusterTime(cluster.now)).steps;
    assert_eq!(steps, [], "such steps would be rejected and proposed forever");
    cluster.submit(Command::Continue { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.state.deployment(deployment).unwrap().outcome, Some(Outcome::Succeeded));
}

#[test]
fn crash_during_pause_is_replaced_with_old_version() {
    let (mut cluster, deployment) = half_way();
    cluster.submit(Command::Pause { deployment }).unwrap();
    cluster.settle();
    let old = cluster.wanted("/web")[0];
    cluster.crash(old);
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(images(&cluster), image_counts(&[("web:1", 3), ("web:2", 1)]));
}

#[test]
fn failing_new_version_does_not_spread_during_pause() {
    let (mut cluster, deployment) = half_way();
    cluster.submit(Command::Pause { deployment }).unwrap();
    cluster.settle();
    let newest = *cluster.wanted("/web").last().unwrap();
    cluster.crash(newest);
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(images(&cluster), image_counts(&[("web:1", 4)]), "there are still four instances");
    cluster.submit(Command::Continue { deployment }).unwrap();
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(images(&cluster), image_counts(&[("web:2", 4)]));
}

#[test]
fn paused_new_app_keeps_its_instance_count() {
    let mut cluster = Cluster::with_nodes(1);
    // Two fit on the node.
    let mut spec = app("/web", 4);
    spec.run.resources.cpu_milli = 2_000;
    let deployment = cluster.put(spec).unwrap().deployment.unwrap();
    cluster.run_agents(Health::Healthy);
    cluster.submit(Command::Pause { deployment }).unwrap();
    cluster.register("n2", &[]).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 2, "the new capacity is not used");
    cluster.crash(cluster.wanted("/web")[0]);
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 2, "the crashed instance is replaced");
    cluster.submit(Command::Continue { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 4);
}

#[test]
fn paused_deletion_keeps_the_app() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let remove = Command::RemoveApp { app: id("/web"), force: false };
    // Before the leader has planned anything for it.
    let deployment = cluster.apply(remove).unwrap().deployment.unwrap();
    cluster.submit(Command::Pause { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 2);
    cluster.submit(Command::Continue { deployment }).unwrap();
    cluster.settle();
    assert!(cluster.state.app(&id("/web")).is_none());
}

#[test]
fn paused_deployment_can_be_cancelled_rolled_back_or_superseded() {
    let (mut cluster, deployment) = half_way();
    cluster.submit(Command::Pause { deployment }).unwrap();
    cluster.submit(Command::Pause { deployment }).unwrap();
    let by = cluster.submit(Command::RollBack { deployment }).unwrap().deployment.unwrap();
    cluster.settle();
    assert_eq!(cluster.state.deployment(by).unwrap().outcome, Some(Outcome::Succeeded));
    assert_eq!(images(&cluster), image_counts(&[("web:1", 4)]));

    let (mut cluster, deployment) = half_way();
    cluster.submit(Command::Pause { deployment }).unwrap();
    cluster.submit(Command::Cancel { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 4);
    assert_eq!(cluster.submit(Command::Continue { deployment }), Err(Rejected::NoDeployment { deployment }));

    let (mut cluster, deployment) = half_way();
    cluster.submit(Command::Pause { deployment }).unwrap();
    let next = image(upgrade(app("/web", 4), 100, 0), "web:3");
    cluster.submit(Command::PutApps { apps: vec![(next, Expect::Any)], force: true }).unwrap();
    cluster.settle();
    assert_eq!(images(&cluster), image_counts(&[("web:3", 4)]));
}

#[test]
fn ignores_steps_planned_before_pause() {
    let (mut cluster, deployment) = half_way();
    // Its container is gone, and the next launch is due.
    for instance in cluster.state.instances().filter(|it| !it.is_desired()).map(|it| it.id).collect::<Vec<_>>() {
        let node = cluster.state.instance(instance).unwrap().node.clone();
        let seen = model::protocol::ObservedState::Removed;
        let checks_version = Timestamp::default();
        let observations = vec![model::protocol::Observation {
            instance,
            checks_version,
            trial: None,
            seen,
            evidence: None,
            volume_missing: false,
        }];
        cluster.apply(Command::Report { node, observations, destroyed: Vec::new() }).unwrap();
    }
    let steps = plan(&cluster.state, &mut WorkQueue::everything(&cluster.state), ClusterTime(cluster.now)).steps;
    assert!(steps.iter().any(|it| matches!(it, Step::Launch { .. })), "{steps:?}");
    cluster.apply(Command::Pause { deployment }).unwrap();
    assert_eq!(cluster.apply(Command::Execute { steps }), Err(Rejected::NoChange));
}
