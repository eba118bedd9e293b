//! Deploy, update, scale, restart, roll back, suspend, kill, delete.

use crate::support::{Cluster, app, id, image, node, settings, upgrade};
use cluster::scheduling::explain;
use cluster::scheduling::plan;
use cluster::*;

/// Returns a summary of `/web` after each round of an update. In each round, all agents act once.
fn rounds(cluster: &mut Cluster) -> Vec<String> {
    let mut pictures = vec![cluster.summary("/web")];
    while cluster.is_deploying() && pictures.len() < 30 {
        cluster.run_agents(Health::Healthy);
        pictures.push(cluster.summary("/web"));
    }
    pictures
}

#[test]
fn deployment_succeeds_when_all_instances_are_healthy() {
    let mut cluster = Cluster::with_nodes(3);
    let applied = cluster.put(app("/web", 3)).unwrap();
    assert_eq!(cluster.summary("/web"), "3 new staging");
    cluster.run_agents(Health::Unknown);
    assert_eq!(cluster.summary("/web"), "3 new running");
    assert!(cluster.is_deploying(), "running is not healthy");
    for instance in cluster.wanted("/web") {
        let seen = model::protocol::ObservedState::Running {
            ip: None,
            health: Health::Healthy,
            checks: Vec::new(),
            readiness: Readiness::default(),
        };
        cluster.report(instance, seen);
    }
    let deployment = cluster.state.deployment(applied.deployment.unwrap()).unwrap();
    assert_eq!(deployment.outcome, Some(Outcome::Succeeded));
    assert_eq!(cluster.app("/web").deployment, None);
}

#[test]
fn app_without_health_checks_is_deployed_once_running() {
    let mut cluster = Cluster::with_nodes(1);
    let mut spec = app("/web", 2);
    spec.policy.health_checks.clear();
    cluster.put(spec).unwrap();
    cluster.run_agents(Health::Unknown);
    assert!(!cluster.is_deploying());
}

#[test]
fn changed_health_checks_must_pass_before_deployment_ends() {
    use model::protocol::ObservedState;
    let seen =
        |health| ObservedState::Running { ip: None, health, checks: Vec::new(), readiness: Readiness::default() };
    let mut cluster = Cluster::with_nodes(1);
    let mut spec = app("/web", 1);
    let first = cluster.put(spec.clone()).unwrap().version.unwrap();
    cluster.settle();
    spec.policy.health_checks[0].interval_ms += 1;
    cluster.put(spec.clone()).unwrap();
    assert!(!cluster.is_deploying(), "only the interval changed");

    spec.policy.health_checks[0].kind = HealthKind::Command { value: "true".to_owned(), is_exec: false };
    cluster.put(spec).unwrap();
    let [instance] = cluster.wanted("/web")[..] else { panic!("expected the same instance") };
    let message = "1 instance has not passed its new health checks yet";
    let waits = explain::deployment(
        &cluster.state,
        cluster.state.active_deployments().next().unwrap(),
        ClusterTime(cluster.now),
    );
    assert!(waits.iter().any(|it| it.contains(message)), "{waits:?}");
    cluster.report_with_checks(first, instance, seen(Health::Healthy));
    assert!(cluster.is_deploying(), "that result is for the old check");
    cluster.report(instance, seen(Health::Unknown));
    cluster.report(instance, seen(Health::Unhealthy));
    assert!(cluster.is_deploying());
    cluster.report(instance, seen(Health::Healthy));
    assert!(!cluster.is_deploying());
}

#[test]
fn updates_respect_upgrade_strategy() {
    let check = |min: u32, over: u32, expect: &[&str]| {
        let mut cluster = Cluster::with_nodes(3);
        cluster.put(upgrade(app("/web", 4), min, over)).unwrap();
        cluster.settle();
        cluster.put(image(upgrade(app("/web", 4), min, over), "web:2")).unwrap();
        assert_eq!(rounds(&mut cluster), expect, "min {min} over {over}");
    };
    check(100, 100, &["4 new staging, 4 old healthy", "4 new healthy, 4 old stopping", "4 new healthy"]);
    check(
        50,
        0,
        &[
            "2 old healthy, 2 old stopping",
            "2 new staging, 2 old healthy",
            "2 new healthy, 2 old stopping",
            "2 new healthy, 2 new staging",
            "4 new healthy",
        ],
    );
    // With no shortfall and no surplus allowed, one temporary extra instance is used.
    check(
        100,
        0,
        &[
            "1 new staging, 4 old healthy",
            "1 new healthy, 3 old healthy, 1 old stopping",
            "1 new healthy, 1 new staging, 3 old healthy",
            "2 new healthy, 2 old healthy, 1 old stopping",
            "2 new healthy, 1 new staging, 2 old healthy",
            "3 new healthy, 1 old healthy, 1 old stopping",
            "3 new healthy, 1 new staging, 1 old healthy",
            "4 new healthy, 1 old stopping",
            "4 new healthy",
        ],
    );
    check(0, 0, &["4 old stopping", "4 new staging", "4 new healthy"]);
}

#[test]
fn unhealthy_update_keeps_old_instances_and_can_be_rolled_back() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(app("/web", 4)).unwrap();
    cluster.settle();
    let before = cluster.wanted("/web");
    let update = cluster.put(image(app("/web", 4), "broken")).unwrap();
    for _ in 0..5 {
        cluster.run_agents(Health::Unhealthy);
    }
    assert_eq!(cluster.summary("/web"), "4 new running, 4 old healthy");

    let back = cluster.submit(Command::RollBack { deployment: update.deployment.unwrap() }).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "4 new healthy");
    assert_eq!(cluster.wanted("/web"), before, "the surviving instances are kept");
    let ended = cluster.state.deployment(update.deployment.unwrap()).unwrap();
    assert_eq!(ended.outcome, Some(Outcome::RolledBack { by: back.deployment.unwrap() }));
    assert_eq!(cluster.state.deployment(back.deployment.unwrap()).unwrap().outcome, Some(Outcome::Succeeded));
    assert_eq!(cluster.app("/web").current.spec.run.image, "web:1");
}

#[test]
fn rolling_back_a_creation_removes_the_app() {
    let mut cluster = Cluster::with_nodes(1);
    let deployment = cluster.put(app("/web", 2)).unwrap().deployment.unwrap();
    cluster.submit(Command::RollBack { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "gone");
    assert_eq!(cluster.state.n_instances(), 0);
    assert_eq!(cluster.submit(Command::RollBack { deployment }), Err(Rejected::NoDeployment { deployment }));
}

#[test]
fn scaling_replaces_no_instances() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let before = cluster.wanted("/web");
    cluster.put(app("/web", 5)).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 5);
    assert_eq!(cluster.wanted("/web")[..2], before);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    assert_eq!(cluster.wanted("/web"), before, "the youngest are stopped first");
    cluster.put(app("/web", 0)).unwrap();
    cluster.settle();
    assert_eq!((cluster.summary("/web"), cluster.is_deploying()), (String::new(), false), "suspended");
}

#[test]
fn scaling_down_stops_unhealthy_instances_first() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(app("/web", 3)).unwrap();
    cluster.settle();
    let [eldest, ..] = cluster.wanted("/web")[..] else { panic!("three instances") };
    cluster.report(
        eldest,
        model::protocol::ObservedState::Running {
            ip: None,
            health: Health::Unhealthy,
            checks: Vec::new(),
            readiness: Readiness::default(),
        },
    );
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    assert!(!cluster.wanted("/web").contains(&eldest));
}

#[test]
fn a_restart_replaces_every_instance() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let before = cluster.wanted("/web");
    cluster.submit(Command::RestartApp { app: id("/web"), force: false }).unwrap();
    assert_eq!(cluster.summary("/web"), "2 new staging, 2 old healthy");
    cluster.settle();
    assert!(cluster.wanted("/web").iter().all(|it| !before.contains(it)));
    assert_eq!(cluster.summary("/web"), "2 new healthy");
}

#[test]
fn policy_change_restarts_nothing() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let before = cluster.wanted("/web");
    let mut spec = app("/web", 2);
    spec.policy.labels.insert("team".to_owned(), "pay".to_owned());
    spec.policy.health_checks[0].interval_ms = 5_000;
    cluster.put(spec).unwrap();
    assert!(!cluster.is_deploying(), "it finishes immediately");
    assert_eq!(cluster.wanted("/web"), before);
    let instance = cluster.state.instance(before[0]).unwrap();
    let assigned = cluster.state.assignment(instance).spec.unwrap();
    assert_eq!(assigned.policy.health_checks[0].interval_ms, 5_000, "the agent receives the new policy");
}

#[test]
fn app_without_image_uses_command_image() {
    let mut cluster = Cluster::with_nodes(1);
    let settings = Settings { command_image: "shell:1".to_owned(), ..settings() };
    cluster.submit(Command::Configure { settings }).unwrap();
    let assigned = |cluster: &mut Cluster, image: &str, cmd: Option<&str>| {
        let mut spec = app("/web", 1);
        spec.run.image = image.to_owned();
        spec.run.cmd = cmd.map(str::to_owned);
        spec.run.args = if cmd.is_none() { vec!["serve".to_owned(), "-v".to_owned()] } else { vec![] };
        spec.run.parameters = vec![];
        cluster.put(spec).unwrap();
        cluster.settle();
        let instance = cluster.state.instance(cluster.wanted("/web")[0]).unwrap();
        let run = cluster.state.assignment(instance).spec.unwrap().run.clone();
        (run.image.clone(), run.args.clone(), run.parameters.clone())
    };
    let entrypoint = vec![("entrypoint".to_owned(), "serve".to_owned())];
    let args = |all: &[&str]| all.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>();
    for (image, cmd, expect) in [
        ("", None, ("shell:1".to_owned(), args(&["-v"]), entrypoint)),
        ("", Some("serve"), ("shell:1".to_owned(), vec![], vec![])),
        ("web:1", None, ("web:1".to_owned(), args(&["serve", "-v"]), vec![])),
    ] {
        assert_eq!(assigned(&mut cluster, image, cmd), expect, "{image} {cmd:?}");
    }
}

#[test]
fn identical_definition_is_a_no_op() {
    let mut cluster = Cluster::with_nodes(1);
    let first = cluster.put(app("/web", 1)).unwrap();
    cluster.settle();
    let second = cluster.put(app("/web", 1)).unwrap();
    assert_eq!(second.version, first.version);
    let deployment = cluster.state.deployment(second.deployment.unwrap()).unwrap();
    assert_eq!((deployment.changes.len(), &deployment.outcome), (0, &Some(Outcome::Succeeded)));
}

#[test]
fn an_app_under_deployment_is_locked_unless_forced() {
    let mut cluster = Cluster::with_nodes(1);
    let first = cluster.put(app("/web", 1)).unwrap().deployment.unwrap();
    let state = cluster.state.clone();
    assert_eq!(cluster.put(app("/web", 2)), Err(Rejected::Locked { deployments: vec![first] }));
    assert_eq!(cluster.state.app(&id("/web")), state.app(&id("/web")), "a rejected command changes nothing");
    let apps = vec![(app("/web", 2), Expect::Any)];
    let second = cluster.submit(Command::PutApps { apps, force: true }).unwrap().deployment.unwrap();
    let outcome = cluster.state.deployment(first).unwrap().outcome.clone();
    assert_eq!(outcome, Some(Outcome::Superseded { by: second }));
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "2 new healthy");
}

#[test]
fn forced_deployment_finishes_superseded_work() {
    let mut cluster = Cluster::with_nodes(1);
    let both =
        |a: AppSpec, b: AppSpec, force| Command::PutApps { apps: vec![(a, Expect::Any), (b, Expect::Any)], force };
    // Rolling back a creation removes both apps.
    let created = cluster.submit(both(app("/a", 1), app("/b", 1), false)).unwrap().deployment.unwrap();
    let removal = cluster.submit(Command::RollBack { deployment: created }).unwrap().deployment.unwrap();
    let apps = vec![(app("/a", 2), Expect::Any)];
    let forced = cluster.submit(Command::PutApps { apps, force: true }).unwrap().deployment.unwrap();
    let outcome = cluster.state.deployment(removal).unwrap().outcome.clone();
    assert_eq!(outcome, Some(Outcome::Superseded { by: forced }));
    cluster.settle();
    assert_eq!((cluster.summary("/a").as_str(), cluster.summary("/b").as_str()), ("2 new healthy", "gone"));
    assert!(!cluster.is_deploying());

    // Forcing the same definition again does not leave an update half done.
    cluster.put(image(app("/a", 2), "web:2")).unwrap();
    let apps = vec![(image(app("/a", 2), "web:2"), Expect::Any)];
    cluster.submit(Command::PutApps { apps, force: true }).unwrap();
    cluster.settle();
    assert_eq!((cluster.summary("/a").as_str(), cluster.is_deploying()), ("2 new healthy", false));
}

#[test]
fn rolling_back_forced_deployment_reverts_only_its_own_changes() {
    let mut cluster = Cluster::with_nodes(2);
    for name in ["/a", "/b", "/c"] {
        cluster.put(app(name, 1)).unwrap();
        cluster.settle();
    }
    let apps = ["/a", "/b"].map(|it| (image(app(it, 1), "web:2"), Expect::Any)).to_vec();
    cluster.submit(Command::PutApps { apps, force: false }).unwrap();
    let update = GroupUpdate {
        id: PathId::root(),
        apps: Some(vec![image(app("/a", 1), "web:3"), image(app("/b", 1), "web:2")]),
        groups: None,
        dependencies: None,
    };
    let forced = Command::PutGroup { update, absent: false, force: true };
    let deployment = cluster.submit(forced).unwrap().deployment.unwrap();
    cluster.submit(Command::RollBack { deployment }).unwrap();
    let images = |cluster: &Cluster| ["/a", "/b", "/c"].map(|it| cluster.app(it).current.spec.run.image.clone());
    assert_eq!(images(&cluster), ["web:2", "web:2", "web:1"]);
    cluster.settle();
    assert_eq!(images(&cluster), ["web:2", "web:2", "web:1"]);
    assert!(["/a", "/b", "/c"].iter().all(|it| cluster.summary(it) == "1 new healthy"));
    assert!(!cluster.is_deploying());
}

#[test]
fn rollback_and_cancel_skip_apps_changed_since() {
    for cancel in [false, true] {
        let mut cluster = Cluster::with_nodes(1);
        // The first app finishes, while the second cannot be placed.
        let mut wide = app("/wide", 1);
        wide.run.resources.cpu_milli = 1 << 40;
        let apps = vec![(app("/a", 1), Expect::Any), (wide, Expect::Any)];
        let first = cluster.submit(Command::PutApps { apps, force: false }).unwrap().deployment.unwrap();
        cluster.settle();
        let second = cluster.submit(Command::RemoveApp { app: id("/a"), force: false }).unwrap().deployment.unwrap();
        let end = if cancel { Command::Cancel { deployment: first } } else { Command::RollBack { deployment: first } };
        cluster.submit(end).unwrap();
        cluster.settle();
        assert_eq!(cluster.summary("/a"), "gone", "cancel: {cancel}");
        assert_eq!(cluster.state.deployment(second).unwrap().outcome, Some(Outcome::Succeeded), "cancel: {cancel}");
    }
}

#[test]
fn stale_plan_does_not_stop_replacements_as_surplus() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(upgrade(app("/web", 2), 100, 100)).unwrap();
    cluster.settle();
    cluster.put(image(upgrade(app("/web", 2), 100, 100), "web:2")).unwrap();
    assert_eq!(cluster.summary("/web"), "2 new staging, 2 old healthy");
    // A plan made for an earlier set of instances.
    let late = cluster.wanted("/web").into_iter().map(|it| Step::Stop { instance: it, reason: StopReason::Surplus });
    assert_eq!(cluster.apply(Command::Execute { steps: late.collect() }), Err(Rejected::NoChange));
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "2 new healthy");
}

#[test]
fn cancelled_update_keeps_mixed_versions() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(upgrade(app("/web", 4), 50, 0)).unwrap();
    cluster.settle();
    let update = cluster.put(image(upgrade(app("/web", 4), 50, 0), "web:2")).unwrap();
    cluster.run_agents(Health::Healthy);
    assert_eq!(cluster.summary("/web"), "2 new staging, 2 old healthy");
    cluster.submit(Command::Cancel { deployment: update.deployment.unwrap() }).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "2 new healthy, 2 old healthy");
}

#[test]
fn killed_instance_is_replaced_unless_scaling() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 3)).unwrap();
    cluster.settle();
    let victim = cluster.wanted("/web")[1];
    let kill = |scale| Command::Kill { instances: vec![victim], scale, force: false, wipe: false };
    assert_eq!(cluster.submit(kill(false)).unwrap().killed, [victim]);
    cluster.settle();
    assert_eq!((cluster.wanted("/web").len(), cluster.is_deploying()), (3, false));
    assert_eq!(cluster.submit(kill(false)).unwrap().killed, [], "it is already gone");

    let victim = cluster.wanted("/web")[0];
    let applied =
        cluster.submit(Command::Kill { instances: vec![victim], scale: true, force: false, wipe: false }).unwrap();
    assert!(applied.deployment.is_some());
    cluster.settle();
    assert_eq!(cluster.wanted("/web").len(), 2);
    assert_eq!(cluster.app("/web").current.spec.instances, 2);
    assert!(!cluster.wanted("/web").contains(&victim));
}

#[test]
fn deleted_app_disappears_after_its_instances_stop() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    cluster.submit(Command::RemoveApp { app: id("/web"), force: false }).unwrap();
    assert_eq!(cluster.summary("/web"), "2 new stopping");
    assert!(cluster.state.live_app(&id("/web")).is_none(), "it is hidden from users");
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "gone");
    assert!(cluster.state.nodes().all(|it| it.used == Resources::default() && it.ports.is_empty()));
    let missing = Rejected::NoApp { app: id("/web") };
    assert_eq!(cluster.submit(Command::RemoveApp { app: id("/web"), force: false }), Err(missing));
}

#[test]
fn rejects_nested_app_ids() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/pay/api", 1)).unwrap();
    for nested in ["/pay", "/pay/api/v2"] {
        let refusal = Rejected::Nested { app: id(nested), other: id("/pay/api") };
        assert_eq!(cluster.put(app(nested, 1)), Err(refusal), "{nested}");
    }
    cluster.put(app("/pay/api-2", 1)).unwrap();
    cluster.put(app("/pa", 1)).unwrap();
}

#[test]
fn enforces_preconditions() {
    let mut cluster = Cluster::with_nodes(1);
    let mut put = |n, expect| {
        let response = cluster.apply(Command::PutApps { apps: vec![(app("/web", n), expect)], force: true });
        response.map(|it| it.version.unwrap())
    };
    assert_eq!(put(1, Expect::Version(Timestamp(5))), Err(Rejected::NoApp { app: id("/web") }));
    let version = put(1, Expect::Absent).unwrap();
    assert_eq!(put(1, Expect::Absent), Err(Rejected::Exists { app: id("/web") }));
    assert!(put(2, Expect::Version(version)).is_ok());
    assert_eq!(put(3, Expect::Version(version)), Err(Rejected::Changed { app: id("/web") }));
}

#[test]
fn deletion_cannot_be_undone_after_conflicting_creation() {
    let mut shared = app("/a", 0);
    let volume = ExternalVolume {
        container_path: "/data".to_owned(),
        mode: VolumeMode::Rw,
        name: "pay".to_owned(),
        driver: "rexray".to_owned(),
        options: std::collections::BTreeMap::new(),
        shared: false,
    };
    shared.run.volumes = vec![Volume::External(volume)];
    shared.instances = 1;
    let mut other = shared.clone();
    other.id = id("/other");
    for since in [app("/a/inside", 1), other] {
        for cancel in [false, true] {
            let mut cluster = Cluster::with_nodes(1);
            cluster.put(shared.clone()).unwrap();
            cluster.settle();
            let removal = Command::RemoveApp { app: id("/a"), force: false };
            let deployment = cluster.submit(removal).unwrap().deployment.unwrap();
            cluster.put(since.clone()).unwrap();
            let end = if cancel { Command::Cancel { deployment } } else { Command::RollBack { deployment } };
            let refused = cluster.submit(end);
            assert!(
                matches!(refused, Err(Rejected::Nested { .. } | Rejected::VolumeTaken { .. })),
                "{} {cancel}: {refused:?}",
                since.id
            );
            cluster.settle();
            assert_eq!(cluster.summary("/a"), "gone");
            assert_eq!(cluster.summary(since.id.as_str()), "1 new healthy");
        }
    }
}

#[test]
fn unchanged_app_stays_with_its_deployment() {
    let mut cluster = Cluster::with_nodes(1);
    let first = cluster.put(app("/a", 1)).unwrap().deployment.unwrap();
    for force in [false, true] {
        let apps = vec![(app("/a", 1), Expect::Any), (app(&format!("/b{force}"), 1), Expect::Any)];
        cluster.submit(Command::PutApps { apps, force }).unwrap();
        assert_eq!(cluster.app("/a").deployment, Some(first), "it is not taken over");
    }
    let apps = vec![(app("/a", 2), Expect::Any), (app("/c", 1), Expect::Any)];
    let refused = cluster.submit(Command::PutApps { apps, force: false });
    assert_eq!(refused, Err(Rejected::Locked { deployments: vec![first] }));
}

#[test]
fn plan_size_is_bounded_for_large_apps() {
    let mut cluster = Cluster::with_nodes(0);
    let mut big = node("n1", &[]);
    big.capacity = Resources { cpu_milli: 1 << 40, memory_bytes: 1 << 50, disk_bytes: 0 };
    big.ports.last = 60_000;
    cluster.submit(Command::Register { node: big }).unwrap();
    cluster.put(app("/many", 6_000)).unwrap();
    cluster.settle();
    cluster.apply(Command::RemoveApp { app: id("/many"), force: false }).unwrap();
    let steps = plan(&cluster.state, &mut cluster.work_queue, ClusterTime(cluster.now)).steps;
    assert_eq!(steps.len(), plan::MAX_STEPS);
    cluster.apply(Command::Execute { steps }).unwrap();
    cluster.plan();
    // Twelve thousand reports, none of which may scan all instances.
    cluster.settle();
    assert_eq!(cluster.summary("/many"), "gone");
}
