//! An instance stops for its replacement only once that has a node and its image.

use crate::support::*;
use cluster::dry_run::{prediction, suggestion};
use cluster::scheduling::status::StatusKind;
use cluster::scheduling::{explain, status};
use cluster::*;
use model::protocol::PullResult;

const NO_LAYER: &str = "cannot pull image web:2: a layer is missing";

/// Returns a cluster whose agents can pull ahead, and on which `spec` runs.
fn running(n_nodes: usize, spec: &AppSpec) -> Cluster {
    let mut cluster = Cluster::with_nodes(0);
    cluster.submit(Command::RaiseFormatVersion { format_version: 12 }).unwrap();
    for n in 1..=n_nodes {
        let mut node = node(&format!("n{n}"), &[]);
        node.grants.0.insert("name".to_owned());
        node.versions.insert(PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string());
        cluster.submit(Command::Register { node }).unwrap();
    }
    cluster.put(spec.clone()).unwrap();
    cluster.settle();
    cluster
}

fn resident(n: u32) -> AppSpec {
    let mut spec = upgrade(app("/web", n), 50, 0);
    let volume = PersistentVolume { container_path: "data".to_owned(), size_mib: 100, mode: VolumeMode::Rw };
    spec.run.volumes = vec![Volume::Persistent(volume)];
    spec.policy.unreachable = Unreachable::Disabled;
    spec
}

fn fixed_port(n: u32) -> AppSpec {
    let mut spec = upgrade(app("/web", n), 0, 0);
    spec.run.ports = vec![port(HostPortSpec::Fixed(80))];
    spec
}

/// Returns the nodes that were asked for the image and do not have it.
fn asked(cluster: &Cluster) -> Vec<NodeId> {
    let pulls = cluster.app("/web").target_pulls().into_iter().flatten();
    pulls.filter(|(_, pull)| pull.status != PullStatus::Ready).map(|(node, _)| node.clone()).collect()
}

fn respond(cluster: &mut Cluster, node: &NodeId, error: Option<&str>) {
    let request = cluster.state.pull_request(&id("/web")).unwrap();
    let result = PullResult { app: request.app, run: request.run, error: error.map(str::to_owned) };
    cluster.submit(Command::ReportPull { node: node.clone(), result }).unwrap();
}

fn fail_pulls(cluster: &mut Cluster) {
    for node in asked(cluster) {
        respond(cluster, &node, Some(NO_LAYER));
    }
}

/// Lets pulls succeed and instances start, and checks that no instance starts on a node without the image.
fn finish(cluster: &mut Cluster) {
    let mut pulled = Vec::new();
    for _ in 0..20 {
        for node in asked(cluster) {
            respond(cluster, &node, None);
            pulled.push(node);
        }
        for instance in cluster.state.instances().filter(|it| it.condition == Condition::Staging) {
            assert!(pulled.contains(&instance.node), "{} has not pulled: {pulled:?}", instance.node);
        }
        cluster.run_agents(Health::Healthy);
    }
    assert!(!cluster.is_deploying(), "{}", explanation(cluster));
}

fn explanation(cluster: &Cluster) -> String {
    explain::sentences(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now)).join("\n")
}

fn status(cluster: &Cluster) -> (StatusKind, String) {
    let status = status::of(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now));
    (status.word, status.reason)
}

#[test]
fn an_app_that_stops_first_keeps_running_until_the_image_is_pulled() {
    let mut named = upgrade(app("/web", 2), 0, 0);
    named.run.parameters.push(("name".to_owned(), "web".to_owned()));
    for (what, n_nodes, spec) in [
        ("a volume", 3, resident(1)),
        ("volumes", 3, resident(3)),
        ("a fixed port", 1, fixed_port(1)),
        ("a fixed port on every node", 3, fixed_port(3)),
        ("a fixed port among many nodes", 60, fixed_port(2)),
        ("a container name", 2, named),
        ("no minimum", 3, upgrade(app("/web", 4), 0, 0)),
        ("no extra instances", 3, upgrade(app("/web", 4), 50, 0)),
        ("no minimum, with extra instances", 3, upgrade(app("/web", 2), 0, 100)),
    ] {
        for is_restart in [false, true] {
            let mut cluster = running(n_nodes, &spec);
            let old = cluster.wanted("/web");
            assert_eq!(old.len(), spec.instances as usize, "{what}");
            if is_restart {
                cluster.submit(Command::RestartApp { app: id("/web"), force: false }).unwrap();
            } else {
                cluster.put(image(spec.clone(), "web:2")).unwrap();
            }
            cluster.wait(60_000);
            assert!(old.iter().all(|it| cluster.wanted("/web").contains(it)), "{what}");
            assert!(explanation(&cluster).contains("the new image"), "{what}: {}", explanation(&cluster));
            finish(&mut cluster);
            assert_eq!(cluster.summary("/web"), format!("{} new healthy", spec.instances), "{what}");
        }
    }
}

#[test]
fn an_update_that_starts_first_requests_no_pull() {
    let mut cluster = running(2, &app("/web", 3));
    cluster.put(image(app("/web", 3), "web:2")).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "3 new healthy");
}

#[test]
fn a_stop_step_without_the_image_is_skipped() {
    for spec in [resident(1), fixed_port(1)] {
        let mut cluster = running(2, &spec);
        cluster.put(image(spec, "web:2")).unwrap();
        let stop = Step::Stop { instance: cluster.wanted("/web")[0], reason: StopReason::Replaced };
        assert_eq!(cluster.apply(Command::Execute { steps: vec![stop] }), Err(Rejected::NoChange));
    }
}

#[test]
fn a_failed_pull_is_shown_and_retried() {
    let mut cluster = running(2, &resident(1));
    cluster.put(image(resident(1), "web:2")).unwrap();
    for _ in 0..10 {
        fail_pulls(&mut cluster);
        cluster.wait(30_000);
        assert_eq!(cluster.summary("/web"), "1 old healthy");
        assert_eq!(status(&cluster), (StatusKind::Delayed, "image".to_owned()));
        assert!(explanation(&cluster).contains(NO_LAYER), "{}", explanation(&cluster));
        let placement = explain::placement_failure(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now));
        assert_eq!(placement, None, "capacity is not the cause");
    }
    finish(&mut cluster);
    assert_eq!(status(&cluster).0, StatusKind::Running);
}

#[test]
fn a_deployment_that_never_gets_its_image_fails_and_stops_nothing() {
    let mut cluster = running(20, &fixed_port(1));
    let deployment = cluster.put(image(fixed_port(1), "web:2")).unwrap().deployment.unwrap();
    for _ in 0..20 {
        fail_pulls(&mut cluster);
        cluster.wait(1_000);
    }
    assert_eq!(asked(&cluster).len(), 5, "a broken image is not tried on every node");
    cluster.wait(3_600_000);
    let outcome = &cluster.state.deployment(deployment).unwrap().outcome;
    assert!(matches!(outcome, Some(Outcome::Failed { reason, .. }) if reason.contains(NO_LAYER)), "{outcome:?}");
    assert_eq!(cluster.summary("/web"), "1 old healthy");
}

#[test]
fn another_node_is_tried_if_one_cannot_pull() {
    let mut cluster = running(2, &fixed_port(1));
    cluster.put(image(fixed_port(1), "web:2")).unwrap();
    let broken = asked(&cluster).remove(0);
    fail_pulls(&mut cluster);
    let other = asked(&cluster).into_iter().find(|node| *node != broken).unwrap();
    respond(&mut cluster, &other, None);
    cluster.settle();
    assert_eq!(cluster.state.instance(cluster.wanted("/web")[0]).unwrap().node, other);
    assert!(!cluster.is_deploying());
}

#[test]
fn every_remedy_works_after_a_rollback_to_a_missing_image() {
    for remedy in ["deploy", "deploy the running version", "rollback", "deployment rollback"] {
        let mut cluster = running(1, &resident(1));
        let first = cluster.app("/web").current.version;
        cluster.put(image(resident(1), "web:2")).unwrap();
        finish(&mut cluster);
        let (second, serving) = (cluster.app("/web").current.version, cluster.wanted("/web"));
        let restore = |version, pin| Command::RestoreApp { app: id("/web"), version, pin, force: false };
        let rollback = cluster.submit_as("ann", restore(first, Some(LockOptions::default()))).unwrap();
        let put = |name| Command::PutApps { apps: vec![(image(resident(1), name), Expect::Any)], force: false };
        let command = match remedy {
            "deploy" => put("web:3"),
            "deploy the running version" => put("web:2"),
            "rollback" => restore(second, None),
            _ => Command::RollBack { deployment: rollback.deployment.unwrap() },
        };
        assert!(cluster.submit_as("ann", command.clone()).is_err(), "the pin holds while the pull may succeed");
        fail_pulls(&mut cluster);
        assert!(explanation(&cluster).contains(&format!("`ekiden rollback /web --to {second} --no-pin`")));
        cluster.submit_as("ann", command).expect(remedy);
        assert_eq!(cluster.wanted("/web"), serving, "{remedy}");
        assert_eq!(cluster.state.pin(&id("/web")), None, "{remedy}");
        finish(&mut cluster);
        assert_eq!(cluster.wanted("/web") == serving, remedy != "deploy", "{remedy}");
    }
}

#[test]
fn a_later_rollback_skips_the_version_without_an_image() {
    let mut cluster = running(1, &resident(1));
    let first = cluster.app("/web").current.version;
    cluster.put(image(resident(1), "web:2")).unwrap();
    fail_pulls(&mut cluster);
    cluster.put(image(resident(1), "web:3")).unwrap();
    finish(&mut cluster);
    assert_eq!(cluster.state.good_version_before(cluster.app("/web")).unwrap().version, first);
}

#[test]
fn an_instance_keeps_running_if_its_replacement_would_not_fit() {
    let mut cluster = running(2, &resident(1));
    let mut huge = resident(1);
    huge.run.resources.memory_bytes = 9_000 * MIB;
    cluster.put(huge).unwrap();
    assert_eq!(cluster.summary("/web"), "1 old healthy");
    assert_eq!(status(&cluster).0, StatusKind::Waiting);
    assert!(explanation(&cluster).contains("free memory"), "{}", explanation(&cluster));
    let fix = suggestion::of(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now)).remove(0);
    cluster.submit(Command::PutApps { apps: vec![(fix.spec, Expect::Any)], force: true }).unwrap();
    finish(&mut cluster);
}

#[test]
fn a_drain_that_stops_first_waits_for_the_image() {
    let mut cluster = running(2, &fixed_port(1));
    let old = cluster.wanted("/web");
    let node = cluster.state.instance(old[0]).unwrap().node.clone();
    let options = Some(CordonOptions { drains: true, reason: String::new(), for_ms: None });
    cluster.submit(Command::Cordon { node, options }).unwrap();
    assert_eq!(cluster.wanted("/web"), old);
    finish(&mut cluster);
    assert_eq!(cluster.summary("/web"), "1 new healthy");
    assert_ne!(cluster.wanted("/web"), old);
}

#[test]
fn agents_of_earlier_releases_do_not_hold_up_an_update() {
    for (spec, old_agent) in [(resident(1), "n1"), (fixed_port(1), "n1"), (fixed_port(1), "n2")] {
        let mut cluster = running(1, &spec);
        cluster.register(old_agent, &[]).unwrap();
        let pinned = constrained(image(spec, "web:2"), &[("hostname", Operator::Is, Some(old_agent))]);
        cluster.put(pinned).unwrap();
        cluster.settle();
        assert_eq!(cluster.summary("/web"), "1 new healthy");
    }
}

#[test]
fn a_dry_run_assumes_that_pulls_succeed() {
    let cluster = running(2, &resident(2));
    let command = Command::PutApps { apps: vec![(image(resident(2), "web:2"), Expect::Any)], force: false };
    let plan = prediction::predict(&cluster.state, Principal::Leader, command, ClusterTime(cluster.now)).unwrap();
    assert_eq!((plan.waiting, plan.apps[0].stops), (Vec::new(), 2));
}
