//! Deployments that are paused: nothing moves, and nothing is missing.

use crate::support::{Cluster, app, id, image, upgrade};
use cluster::scheduling::explain;
use cluster::*;

/// A cluster in which `/web` is updated from four old instances to four new ones, one at a time, and one is new.
fn half_way() -> (Cluster, DeploymentId) {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(upgrade(app("/web", 4), 100, 0)).unwrap();
    cluster.settle();
    let applied = cluster.put(image(upgrade(app("/web", 4), 100, 0), "web:2")).unwrap();
    cluster.obey(Health::Healthy);
    assert_eq!(cluster.picture("/web"), "1 new healthy, 3 old healthy, 1 old stopping");
    (cluster, applied.deployment.unwrap())
}

/// How many instances run each image, and how many of them are on their way out.
fn images(cluster: &Cluster) -> Vec<(String, usize)> {
    let app = cluster.app("/web");
    let all = cluster.state.instances_of(app).filter(|it| it.is_wanted());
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

fn of(expect: &[(&str, usize)]) -> Vec<(String, usize)> {
    expect.iter().map(|(image, n)| ((*image).to_owned(), *n)).collect()
}

#[test]
fn a_paused_deployment_launches_and_stops_nothing_and_goes_on_where_it_was() {
    let (mut cluster, deployment) = half_way();
    cluster.ask(Command::Pause { deployment }).unwrap();
    cluster.settle();
    cluster.wait(3_600_000);
    cluster.settle();
    assert_eq!(images(&cluster), of(&[("web:1", 3), ("web:2", 1)]));
    let record = cluster.state.deployment(deployment).unwrap();
    assert!(record.is_active() && record.due().is_none(), "its deadline stands still");
    let told = explain::deployment(&cluster.state, record, Moment(cluster.now));
    assert!(told[0].starts_with("it was paused by the control plane at "), "{told:?}");

    cluster.ask(Command::Continue { deployment }).unwrap();
    assert!(cluster.state.deployment(deployment).unwrap().due().is_some_and(|it| it.0 > cluster.now + 500_000));
    cluster.settle();
    assert_eq!(cluster.state.deployment(deployment).unwrap().outcome, Some(Outcome::Succeeded));
    assert_eq!(images(&cluster), of(&[("web:2", 4)]));
}

#[test]
fn what_a_paused_deployment_reaches_is_noted_when_it_goes_on() {
    let mut cluster = Cluster::with_nodes(3);
    let deployment = cluster.put(app("/web", 2)).unwrap().deployment.unwrap();
    cluster.ask(Command::Pause { deployment }).unwrap();
    cluster.obey(Health::Healthy);
    assert_eq!(cluster.picture("/web"), "2 new healthy");
    let steps = plan(&cluster.state, &mut Agenda::everything(&cluster.state), Moment(cluster.now)).steps;
    assert_eq!(steps, [], "nobody would take them, and they would be proposed for ever");
    cluster.ask(Command::Continue { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.state.deployment(deployment).unwrap().outcome, Some(Outcome::Succeeded));
}

#[test]
fn what_ends_meanwhile_is_replaced_by_what_was_there_before() {
    let (mut cluster, deployment) = half_way();
    cluster.ask(Command::Pause { deployment }).unwrap();
    cluster.settle();
    let old = cluster.wanted("/web")[0];
    cluster.crash(old);
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(images(&cluster), of(&[("web:1", 3), ("web:2", 1)]));
}

#[test]
fn a_new_version_that_fails_while_it_is_paused_goes_no_further() {
    let (mut cluster, deployment) = half_way();
    cluster.ask(Command::Pause { deployment }).unwrap();
    cluster.settle();
    let newest = *cluster.wanted("/web").last().unwrap();
    cluster.crash(newest);
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(images(&cluster), of(&[("web:1", 4)]), "four are there all the same");
    cluster.ask(Command::Continue { deployment }).unwrap();
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(images(&cluster), of(&[("web:2", 4)]));
}

#[test]
fn a_new_app_keeps_what_it_has() {
    let mut cluster = Cluster::with_nodes(1);
    // Two fit on the node.
    let mut spec = app("/web", 4);
    spec.run.resources.cpu_milli = 2_000;
    let deployment = cluster.put(spec).unwrap().deployment.unwrap();
    cluster.obey(Health::Healthy);
    cluster.ask(Command::Pause { deployment }).unwrap();
    cluster.register("n2", &[]).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 2, "there is room, and nobody uses it");
    cluster.crash(cluster.wanted("/web")[0]);
    cluster.wait(60_000);
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 2, "one has a successor");
    cluster.ask(Command::Continue { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 4);
}

#[test]
fn an_app_that_is_deleted_stays_while_that_is_paused() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let remove = Command::RemoveApp { app: id("/web"), force: false };
    // Before the leader has planned anything for it.
    let deployment = cluster.apply(remove).unwrap().deployment.unwrap();
    cluster.ask(Command::Pause { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 2);
    cluster.ask(Command::Continue { deployment }).unwrap();
    cluster.settle();
    assert!(cluster.state.app(&id("/web")).is_none());
}

#[test]
fn a_paused_deployment_can_be_cancelled_rolled_back_and_overtaken() {
    let (mut cluster, deployment) = half_way();
    cluster.ask(Command::Pause { deployment }).unwrap();
    cluster.ask(Command::Pause { deployment }).unwrap();
    let by = cluster.ask(Command::RollBack { deployment }).unwrap().deployment.unwrap();
    cluster.settle();
    assert_eq!(cluster.state.deployment(by).unwrap().outcome, Some(Outcome::Succeeded));
    assert_eq!(images(&cluster), of(&[("web:1", 4)]));

    let (mut cluster, deployment) = half_way();
    cluster.ask(Command::Pause { deployment }).unwrap();
    cluster.ask(Command::Cancel { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 4);
    assert_eq!(cluster.ask(Command::Continue { deployment }), Err(Rejected::NoDeployment { deployment }));

    let (mut cluster, deployment) = half_way();
    cluster.ask(Command::Pause { deployment }).unwrap();
    let next = image(upgrade(app("/web", 4), 100, 0), "web:3");
    cluster.ask(Command::PutApps { apps: vec![(next, Expect::Any)], force: true }).unwrap();
    cluster.settle();
    assert_eq!(images(&cluster), of(&[("web:3", 4)]));
}

#[test]
fn steps_of_a_plan_from_before_the_pause_are_passed_over() {
    let (mut cluster, deployment) = half_way();
    // Its container is gone, and the next launch is due.
    for instance in cluster.state.instances().filter(|it| !it.is_wanted()).map(|it| it.id).collect::<Vec<_>>() {
        let node = cluster.state.instance(instance).unwrap().node.clone();
        let seen = model::protocol::Seen::Removed;
        let judged_by = Timestamp::default();
        let observations =
            vec![model::protocol::Observation { instance, judged_by, trial: None, seen, evidence: None }];
        cluster.apply(Command::Report { node, observations, destroyed: Vec::new() }).unwrap();
    }
    let steps = plan(&cluster.state, &mut Agenda::everything(&cluster.state), Moment(cluster.now)).steps;
    assert!(steps.iter().any(|it| matches!(it, Step::Launch { .. })), "{steps:?}");
    cluster.apply(Command::Pause { deployment }).unwrap();
    assert_eq!(cluster.apply(Command::Execute { steps }), Err(Rejected::Nothing));
}
