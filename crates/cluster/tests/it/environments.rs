//! Environments: copies of a base, service address resolution, and cleanup.

use crate::support::{Cluster, app, id, image};
use cluster::copies::{CopyOptions, ReleaseMode, copies};
use cluster::dry_run::simulator;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;
use serde_json::Value;
use std::collections::BTreeMap;

const HOUR_MS: u64 = 3_600_000;

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

/// Returns an app with a fixed port and environment variables.
fn fixed(name: &str, port: u16, env: &[(&str, &str)]) -> AppSpec {
    let mut spec = app(name, 1);
    spec.run.ports[0].host_port = HostPortSpec::Fixed(port);
    spec.run.env = env.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    spec
}

/// Returns a cluster whose `/staging` has an `api` and a `worker` that call each other.
fn staging() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    let apps = vec![
        fixed("/staging/pay/api", 9001, &[("WORKER", "http://${service.worker}/run")]),
        fixed("/staging/pay/worker", 9002, &[("API", "${service.pay/api.host}")]),
    ];
    cluster
        .submit(Command::PutApps { apps: apps.into_iter().map(|it| (it, Expect::Any)).collect(), force: false })
        .unwrap();
    cluster.settle();
    cluster
}

fn up(cluster: &mut Cluster, to: &str, apps: &[(&str, &str)]) -> Result<Applied, Rejected> {
    let requested = |image: &str| CopyOptions { image: Some(image.to_owned()), ..CopyOptions::default() };
    let requests = apps.iter().map(|(app, image)| (id(app), requested(image))).collect();
    let apps = copies(&cluster.state, &path("/staging"), &path(to), &requests, false, ReleaseMode::default()).unwrap();
    put(cluster, to, apps)
}

fn put(cluster: &mut Cluster, to: &str, apps: Vec<AppSpec>) -> Result<Applied, Rejected> {
    let apps = apps.into_iter().map(|it| (it, Expect::Any)).collect();
    let request = Box::new(DeployCommand {
        apps,
        force: false,
        once: None,
        options: DeploymentOptions::default(),
        passwords: Vec::new(),
    });
    let base = Some(path("/staging"));
    let options = EnvironmentOptions { base, for_ms: Some(HOUR_MS), ..EnvironmentOptions::default() };
    let applied = cluster.submit_as("ada", Command::PutEnvironment { path: path(to), options, request });
    cluster.settle();
    applied
}

/// Returns the value of a variable in an app's first instance.
fn env_var(cluster: &Cluster, app: &str, name: &str) -> String {
    let instance = cluster.state.instance(cluster.wanted(app)[0]).unwrap();
    let run = &cluster.state.assignment(instance).spec.unwrap().run;
    assert!(run.addresses.is_empty(), "older agents do not know this field");
    run.env[name].clone()
}

/// Returns the state without counters and deployment history.
fn comparable_state(cluster: &Cluster) -> Value {
    let mut state = serde_json::to_value(&cluster.state).unwrap();
    let counters = ["index", "time", "moment", "newest_version", "next_service_port", "deployments", "operations"];
    state.as_object_mut().unwrap().retain(|name, _| !counters.contains(&name.as_str()));
    state
}

/// Confirms all pending volume deletions, as agents would.
fn destroy(cluster: &mut Cluster) {
    for node in cluster.state.nodes().cloned().collect::<Vec<_>>() {
        let destroyed: Vec<_> = cluster.state.pending_volume_deletes(&node).collect();
        if !destroyed.is_empty() {
            let report = Command::Report { node: node.id().clone(), observations: Vec::new(), destroyed };
            cluster.submit(report).unwrap();
        }
    }
}

#[test]
fn service_names_resolve_in_environment_then_base() {
    let mut cluster = staging();
    let before = comparable_state(&cluster);
    assert_eq!(env_var(&cluster, "/staging/pay/api", "WORKER"), "http://worker-pay-staging.service.consul:9002/run");
    assert_eq!(env_var(&cluster, "/staging/pay/worker", "API"), "api-pay-staging.service.consul");

    up(&mut cluster, "/previews/pr-1", &[("pay/api", "api:pr-1")]).unwrap();
    up(&mut cluster, "/previews/pr-2", &[("pay/worker", "worker:pr-2")]).unwrap();
    assert_eq!(
        env_var(&cluster, "/previews/pr-1/pay/api", "WORKER"),
        "http://worker-pay-staging.service.consul:9002/run"
    );
    assert_eq!(env_var(&cluster, "/previews/pr-2/pay/worker", "API"), "api-pay-staging.service.consul");

    // Adding a worker redeploys the apps that refer to it, with their own images, in the same deployment.
    let swapped = up(&mut cluster, "/previews/pr-1", &[("pay/worker", "worker:pr-1")]).unwrap();
    let changed = &cluster.state.deployment(swapped.deployment.unwrap()).unwrap().changes;
    assert_eq!(
        changed.keys().map(AppId::as_str).collect::<Vec<_>>(),
        ["/previews/pr-1/pay/api", "/previews/pr-1/pay/worker"]
    );
    let port = |app: &str| cluster.app(app).current.spec.run.ports[0].host_port;
    let HostPortSpec::Fixed(number) = port("/previews/pr-1/pay/worker") else { panic!("expected a fixed port") };
    assert_eq!(
        env_var(&cluster, "/previews/pr-1/pay/api", "WORKER"),
        format!("http://worker-pay-pr-1-previews.service.consul:{number}/run")
    );
    assert_eq!(env_var(&cluster, "/previews/pr-1/pay/worker", "API"), "api-pay-pr-1-previews.service.consul");
    assert_eq!(cluster.app("/previews/pr-1/pay/api").current.spec.run.image, "api:pr-1");
    assert_ne!(port("/previews/pr-1/pay/api"), port("/previews/pr-1/pay/worker"));

    // Repeating it changes nothing.
    let version = cluster.app("/previews/pr-1/pay/worker").current.version;
    up(&mut cluster, "/previews/pr-1", &[("pay/worker", "worker:pr-1")]).unwrap();
    assert_eq!(cluster.app("/previews/pr-1/pay/worker").current.version, version);

    // After its removal, the base's worker is used again.
    cluster.submit(Command::RemoveApp { app: id("/previews/pr-1/pay/worker"), force: false }).unwrap();
    cluster.settle();
    assert_eq!(
        env_var(&cluster, "/previews/pr-1/pay/api", "WORKER"),
        "http://worker-pay-staging.service.consul:9002/run"
    );

    for it in ["/previews/pr-1", "/previews/pr-2"] {
        cluster.submit_as("ada", Command::EndEnvironment { path: path(it) }).unwrap();
        assert!(cluster.state.environment(&path(it)).is_some(), "its containers are still running");
        cluster.settle();
    }
    assert_eq!(comparable_state(&cluster), before);
}

#[test]
fn expired_environment_leaves_nothing_behind() {
    let mut cluster = staging();
    let before = comparable_state(&cluster);
    let mut db = fixed("/previews/pr-1/db", 9003, &[]);
    db.run.volumes = vec![Volume::Persistent(PersistentVolume {
        container_path: "data".to_owned(),
        size_mib: 1,
        mode: VolumeMode::Rw,
    })];
    put(&mut cluster, "/previews/pr-1", vec![db]).unwrap();
    let inside = |it: &str| path(&format!("/previews/pr-1/{it}"));
    let sealed = Ciphertext::new(vec![1]);
    cluster.submit(Command::SetSecret { path: inside("s"), sealed, restart: false, force: false }).unwrap();
    let policy = Some(Box::new(RunPolicy { digests: true, ..RunPolicy::default() }));
    cluster.submit(Command::SetRunPolicy { path: inside("x"), policy }).unwrap();
    cluster.submit_as("ada", Command::Lock { path: path("/previews/pr-1"), options: LockOptions::default() }).unwrap();
    cluster.submit(Command::Pin { app: id("/previews/pr-1/db"), options: LockOptions::default() }).unwrap();
    let update = GroupUpdate { id: inside("g"), apps: None, groups: None, dependencies: None };
    cluster.submit(Command::PutGroup { update, absent: true, force: false }).unwrap();
    let refused = cluster.submit_as("bob", Command::EndEnvironment { path: path("/previews/pr-1") }).unwrap_err();
    assert!(matches!(refused, Rejected::LockConflict(_)), "{refused}");

    // It is extended by an hour and then removed, despite its locks.
    cluster.wait(HOUR_MS / 2);
    put(&mut cluster, "/previews/pr-1", Vec::new()).unwrap();
    cluster.wait(HOUR_MS * 3 / 4);
    assert_eq!(cluster.summary("/previews/pr-1/db"), "1 new healthy");
    cluster.wait(HOUR_MS / 2);
    assert_eq!(cluster.summary("/previews/pr-1/db"), "1 new stopping");
    // Cancelling the removal only delays it.
    let deployment = cluster.state.active_deployments().next().unwrap().id;
    cluster.submit(Command::Cancel { deployment }).unwrap();
    cluster.wait(2_000);
    cluster.settle();
    destroy(&mut cluster);
    assert_eq!(comparable_state(&cluster), before);
    assert!(!cluster.work_queue.has_timers(&cluster.state));
    let gone = cluster.submit(Command::EndEnvironment { path: path("/previews/pr-1") }).unwrap_err();
    assert_eq!(gone, Rejected::NoEnvironment { path: path("/previews/pr-1") });
}

#[test]
fn idle_environment_suspends_and_resumes() {
    let mut cluster = staging();
    let mut db = fixed("/previews/pr-1/db", 9003, &[]);
    db.instances = 2;
    put(&mut cluster, "/previews/pr-1", vec![db, fixed("/previews/pr-1/api", 9004, &[])]).unwrap();
    let at = path("/previews/pr-1");
    let say = |cluster: &mut Cluster, options: EnvironmentOptions| {
        let request = Box::new(DeployCommand {
            apps: vec![],
            force: false,
            once: None,
            options: DeploymentOptions::default(),
            passwords: Vec::new(),
        });
        let done = cluster.submit_as("ada", Command::PutEnvironment { path: at.clone(), options, request });
        cluster.settle();
        done.map(|it| it.deployment.is_some())
    };
    let run = |cluster: &Cluster| ["db", "api"].map(|it| cluster.wanted(&format!("/previews/pr-1/{it}")).len());
    let sleeps = |cluster: &Cluster| cluster.state.is_suspended(cluster.state.environment(&at).unwrap());
    let for_ms = Some(100 * HOUR_MS);
    let options = EnvironmentOptions { sleep_after_ms: Some(8 * HOUR_MS), for_ms, ..EnvironmentOptions::default() };
    assert_eq!(say(&mut cluster, options), Ok(false));

    // Each change postpones suspension, and so does a lock.
    cluster.wait(7 * HOUR_MS);
    cluster.submit(Command::RestartApp { app: id("/previews/pr-1/api"), force: false }).unwrap();
    cluster.settle();
    cluster.wait(7 * HOUR_MS);
    let options = LockOptions { for_ms: Some(2 * HOUR_MS), ..LockOptions::default() };
    cluster.submit_as("ada", Command::Lock { path: path("/previews"), options }).unwrap();
    cluster.wait(HOUR_MS + 1_000);
    assert_eq!(run(&cluster), [2, 1]);
    cluster.wait(8 * HOUR_MS);
    cluster.settle();
    assert_eq!((run(&cluster), sleeps(&cluster)), ([0, 0], true));

    // A redeployed app resumes alone, and is suspended again when idle.
    cluster.put(image(fixed("/previews/pr-1/api", 9004, &[]), "api:2")).unwrap();
    cluster.settle();
    assert_eq!((run(&cluster), sleeps(&cluster)), ([0, 1], false));
    cluster.wait(8 * HOUR_MS + 1_000);
    cluster.settle();
    assert_eq!((run(&cluster), sleeps(&cluster)), ([0, 0], true));

    let rest = |suspended| EnvironmentOptions { suspended: Some(suspended), ..EnvironmentOptions::default() };
    assert_eq!(say(&mut cluster, rest(true)), Ok(false), "already suspended");
    assert_eq!((say(&mut cluster, rest(false)), run(&cluster), sleeps(&cluster)), (Ok(true), [2, 1], false));
    assert_eq!(say(&mut cluster, rest(false)), Ok(false), "already running");
    assert_eq!((say(&mut cluster, rest(true)), run(&cluster)), (Ok(true), [0, 0]));
    assert!(cluster.state.environment(&at).unwrap().rest.due.is_none());

    // A deploy can interrupt a suspension, but must wait for a deployment that resumes the app.
    say(&mut cluster, rest(false)).unwrap();
    let request = Box::new(DeployCommand {
        apps: vec![],
        force: false,
        once: None,
        options: DeploymentOptions::default(),
        passwords: Vec::new(),
    });
    cluster.submit_as("ada", Command::PutEnvironment { path: at.clone(), options: rest(true), request }).unwrap();
    let api = |tag: &str| image(fixed("/previews/pr-1/api", 9004, &[]), tag);
    cluster.put(api("api:3")).unwrap();
    assert!(matches!(cluster.put(api("api:4")), Err(Rejected::Locked { .. })));
    cluster.settle();
    assert_eq!((run(&cluster), sleeps(&cluster)), ([0, 1], false));
    say(&mut cluster, rest(true)).unwrap();
    let request = Box::new(DeployCommand {
        apps: vec![],
        force: false,
        once: None,
        options: DeploymentOptions::default(),
        passwords: Vec::new(),
    });
    let nowhere = Command::PutEnvironment { path: path("/previews/pr-2"), options: rest(true), request };
    assert_eq!(cluster.submit(nowhere).unwrap_err(), Rejected::NoEnvironment { path: path("/previews/pr-2") });
}

#[test]
fn expiry_is_announced_once_an_hour_before() {
    let mut cluster = staging();
    let at = path("/previews/pr-1");
    let say = |cluster: &mut Cluster, hours: u64| {
        let request = Box::new(DeployCommand {
            apps: vec![],
            force: false,
            once: None,
            options: DeploymentOptions::default(),
            passwords: Vec::new(),
        });
        let options = EnvironmentOptions { for_ms: Some(hours * HOUR_MS), ..EnvironmentOptions::default() };
        cluster.submit(Command::PutEnvironment { path: at.clone(), options, request }).unwrap();
    };
    let announced = |cluster: &mut Cluster| {
        let steps = vec![Step::EndEnvironment { path: at.clone() }];
        let events = cluster.apply(Command::Execute { steps }).map(|it| it.events).unwrap_or_default();
        events.iter().filter(|it| matches!(it, Event::EnvironmentEnding { .. })).count()
    };
    say(&mut cluster, 3);
    assert_eq!(announced(&mut cluster), 0);
    cluster.now += 2 * HOUR_MS;
    assert_eq!([announced(&mut cluster), announced(&mut cluster)], [1, 0]);
    say(&mut cluster, 3);
    cluster.now += HOUR_MS;
    assert_eq!(announced(&mut cluster), 0, "it was extended");
    cluster.wait(HOUR_MS);
    assert!(cluster.state.environment(&at).unwrap().notice.is_none(), "the leader announces it automatically");
    cluster.wait(HOUR_MS);
    cluster.settle();
    assert!(cluster.state.environment(&at).is_none());
}

#[test]
fn group_updates_and_restores_skip_environments() {
    let mut cluster = staging();
    let version = cluster.state.tree_versions().next_back().unwrap();
    up(&mut cluster, "/previews/pr-1", &[("pay/api", "api:pr-1")]).unwrap();
    assert_eq!(
        cluster.state.tree_versions().next_back(),
        Some(version),
        "it adds no version to the group tree's history"
    );
    let preview = "/previews/pr-1/pay/api";
    cluster.submit(Command::RestoreGroup { group: PathId::root(), version, force: true }).unwrap();
    let empty = |it: &str| GroupUpdate { id: path(it), apps: Some(vec![]), groups: Some(vec![]), dependencies: None };
    cluster.submit(Command::PutGroup { update: empty("/"), absent: false, force: true }).unwrap();
    cluster.settle();
    assert_eq!(
        (cluster.summary(preview).as_str(), cluster.summary("/staging/pay/api").as_str()),
        ("1 new healthy", "gone")
    );
    cluster.submit(Command::RemoveGroup { group: path("/previews"), force: true }).unwrap();
    cluster.settle();
    assert_eq!((cluster.summary(preview).as_str(), cluster.state.environments().count()), ("gone", 0));
}

#[test]
fn enforces_environments_per_user_quota() {
    let mut cluster = staging();
    let quota = Quota { environments_per_user: Some(1), ..Quota::default() };
    let policy = Some(Box::new(RunPolicy { quota, ..RunPolicy::default() }));
    cluster.submit(Command::SetRunPolicy { path: path("/previews"), policy }).unwrap();
    up(&mut cluster, "/previews/pr-1", &[("pay/api", "api:1")]).unwrap();
    up(&mut cluster, "/previews/pr-1", &[("pay/api", "api:2")]).unwrap();
    let refused = up(&mut cluster, "/previews/pr-2", &[("pay/api", "api:1")]).unwrap_err().to_string();
    assert!(refused.contains("ada") && refused.contains("remove one of /previews/pr-1"), "{refused}");
    up(&mut cluster, "/sandbox/ada", &[("pay/api", "api:1")]).unwrap();
}

#[test]
fn environment_cannot_overlap_groups_apps_or_environments() {
    let mut cluster = staging();
    up(&mut cluster, "/previews/pr-1", &[("pay/api", "api:pr-1")]).unwrap();
    for (at, why) in [
        ("/", "it is the root group"),
        ("/staging/pay", "it is an existing group"),
        ("/previews", "it is an existing group"),
        ("/previews/pr-1/x", "it is inside environment '/previews/pr-1'"),
        ("/staging/pay/api", "An app with the path"),
    ] {
        let refused = put(&mut cluster, at, Vec::new()).unwrap_err().to_string();
        assert!(refused.contains(why), "{at}: {refused}");
    }
    let stray = put(&mut cluster, "/previews/pr-2", vec![app("/staging/x", 1)]).unwrap_err();
    assert!(matches!(stray, Rejected::InvalidEnvironment { .. }), "{stray}");
    assert_eq!(cluster.state.environments().count(), 1, "rejected requests leave nothing behind");
}

#[test]
fn unknown_service_name_is_rejected_with_candidates() {
    let mut cluster = staging();
    cluster.put(app("/staging/pay/any", 1)).unwrap();
    let mut hidden = fixed("/staging/hidden", 9009, &[]);
    hidden.policy.labels.insert("consul".to_owned(), "false".to_owned());
    cluster.put(hidden).unwrap();
    for (name, expect) in [
        ("worker", Ok("worker-pay-staging.service.consul:9002")),
        ("worker.port", Ok("9002")),
        ("pay/worker.host", Ok("worker-pay-staging.service.consul")),
        ("staging/pay/worker", Ok("worker-pay-staging.service.consul:9002")),
        ("/staging/pay/worker.port", Ok("9002")),
        ("any.host", Ok("any-pay-staging.service.consul")),
        ("any", Err("use '${service.any.host}' and look up its SRV record")),
        ("any.port", Err("set a 'hostPort'")),
        ("hidden", Err("is not registered in Consul")),
        ("wrker", Err("no such app; available apps: any, api, worker,")),
        ("", Err("no such app")),
        ("Not an id", Err("no such app")),
    ] {
        let spec =
            fixed("/staging/pay/caller", 9010, &[("A", &format!("<${{service.{name}}}>")), ("B", "${service.x")]);
        match (cluster.put(spec), expect) {
            (Ok(_), Ok(address)) => {
                cluster.settle();
                assert_eq!(env_var(&cluster, "/staging/pay/caller", "A"), format!("<{address}>"), "{name}");
                assert_eq!(
                    env_var(&cluster, "/staging/pay/caller", "B"),
                    "${service.x",
                    "an unterminated reference is literal text"
                );
            }
            (Err(refused), Err(why)) => assert!(refused.to_string().contains(why), "{name}: {refused}"),
            (other, _) => panic!("{name}: {other:?}"),
        }
    }
}

#[test]
fn dry_run_does_not_simulate_environment_expiry() {
    let mut cluster = staging();
    up(&mut cluster, "/previews/pr-1", &[("pay/api", "api:pr-1")]).unwrap();
    let mut spec = cluster.app("/previews/pr-1/pay/api").current.spec.clone();
    spec.run.image = "api:2".to_owned();
    let mut dry_run = simulator::DryRun::of(&cluster.state, ClusterTime(cluster.now));
    dry_run.submit(Principal::Leader, Command::PutApps { apps: vec![(spec, Expect::Any)], force: false }).unwrap();
    assert!(!dry_run.run(1_000), "the dry run finishes");
    assert!(dry_run.now() < ClusterTime(cluster.now + HOUR_MS), "it does not wait for the expiry");
    assert_eq!(dry_run.state.apps_in(&path("/previews")).filter(|it| !it.removing).count(), 1);
}

#[test]
fn service_references_are_literal_at_older_format_versions() {
    let mut cluster = Cluster::with_nodes(1);
    let spec = fixed("/a", 9001, &[("A", "${service.b}")]);
    let command = Command::PutApps { apps: vec![(spec, Expect::Any)], force: false };
    assert_eq!(command.format_version(), 5);
    cluster.submit(command).unwrap();
    cluster.settle();
    assert_eq!(env_var(&cluster, "/a", "A"), "${service.b}", "older log entries must replay unchanged");
}

#[test]
fn copy_does_not_conflict_with_its_original() {
    let mut cluster = staging();
    let mut original = fixed("/staging/shop", 9005, &[("CONSUL_SERVICE_NAME", "shop"), ("A", "1"), ("B", "2")]);
    let text = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    let labels = [
        ("consul", "Shop"),
        ("HAPROXY_GROUP", "external"),
        ("traefik.enable", "true"),
        ("urlprefix-/shop", "tag"),
        ("team", "pay"),
    ];
    original.policy.add_labels(labels.map(text));
    original.run.network = Network::Host;
    original.policy.health_checks[0].kind = HealthKind::Tcp { port: CheckPort::Number(9005) };
    original.policy.dependencies = ["/staging/pay", "/staging/pay/worker", "/db"].map(path).into();
    original.instances = 2;
    let external = |name: &str| {
        let (container_path, driver) = ("/data".to_owned(), "rexray".to_owned());
        let (mode, options) = (VolumeMode::Rw, BTreeMap::new());
        Volume::External(ExternalVolume { container_path, mode, name: name.to_owned(), driver, options, shared: false })
    };
    let host = |mode| {
        let (container_path, host_path) = ("/etc/shop".to_owned(), "/srv/shop".to_owned());
        Volume::Host(HostVolume { container_path, host_path, mode })
    };
    original.run.volumes = vec![external("shop"), host(VolumeMode::Ro)];
    cluster.put(original.clone()).unwrap();

    let (base, to) = (path("/staging"), path("/previews/pr-1"));
    let env = [("B", "3"), ("C", "4")].map(text).into();
    let requested = CopyOptions { env, ..CopyOptions::default() };
    let requests = BTreeMap::from([(id("shop"), requested), (id("pay/api"), CopyOptions::default())]);
    let all = copies(&cluster.state, &base, &to, &requests, false, ReleaseMode::default()).unwrap();
    let copy = all.iter().find(|it| it.id == id("/previews/pr-1/shop")).unwrap();
    let labels = [("consul", "shop-pr-1-previews"), ("team", "pay")].map(text);
    assert_eq!(copy.policy.marathon_labels(), labels.into());
    assert_eq!(copy.policy.health_checks[0].kind, HealthKind::Tcp { port: CheckPort::Index(0) });
    assert_eq!(
        copy.policy.dependencies,
        ["/previews/pr-1/pay", "/db"].map(path),
        "the base's worker is already running"
    );
    assert_eq!((copy.instances, copy.run.ports[0].host_port), (1, HostPortSpec::AS_SERVICE));
    assert_eq!(copy.run.volumes, [external("shop-pr-1-previews"), host(VolumeMode::Ro)]);
    let env = [("CONSUL_SERVICE_NAME", "shop-pr-1-previews"), ("A", "1"), ("B", "3"), ("C", "4")];
    assert_eq!(copy.run.env, env.map(text).into());
    put(&mut cluster, "/previews/pr-1", all.clone()).unwrap();
    assert_eq!(cluster.summary("/previews/pr-1/shop"), "1 new healthy");

    let full =
        copies(&cluster.state, &base, &path("/previews/pr-2"), &BTreeMap::new(), true, ReleaseMode::default()).unwrap();
    let names: Vec<_> = full.iter().map(|it| it.id.as_str()).collect();
    assert_eq!(names, ["pay/api", "pay/worker", "shop"].map(|it| format!("/previews/pr-2/{it}")));

    original.run.volumes = vec![host(VolumeMode::Rw)];
    original.run.parameters = vec![text(("publish", "80:80"))];
    cluster.put(original).unwrap();
    let requests = ["shop", "nothing"].map(|it| (id(it), CopyOptions::default())).into();
    let wrong =
        copies(&cluster.state, &base, &path("/previews/pr-2"), &requests, false, ReleaseMode::default()).unwrap_err();
    let wrong: Vec<String> = wrong.iter().map(|it| format!("{} {}", it.app, it.why)).collect();
    for (reported, expect) in wrong.iter().zip([
        "/nothing is not an app of the base",
        "/shop would write to the same host path '/srv/shop'",
        "/shop binds a host port",
    ]) {
        assert!(reported.starts_with(expect), "{reported}");
    }
    assert_eq!(wrong.len(), 3);
}
