//! The minimum healthy time of new instances, and the trial of changed health checks.

use crate::support::*;
use cluster::scheduling::explain;
use cluster::*;
use model::protocol::{Observation, ObservedState};

/// The default minimum healthy time.
const MIN_LIVE_MS: u64 = 5_000;

fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(3);
    cluster.submit(Command::Configure { settings: Settings::default() }).unwrap();
    assert_eq!(Settings::default().min_live_ms, MIN_LIVE_MS);
    cluster
}

fn unchecked(mut spec: AppSpec) -> AppSpec {
    spec.policy.health_checks.clear();
    spec
}

fn labelled(mut spec: AppSpec, name: &str, value: &str) -> AppSpec {
    spec.policy.add_labels([(name, value)]);
    spec
}

/// Returns a cluster in which this app is fully deployed.
fn deployed_cluster(spec: &AppSpec) -> Cluster {
    let mut cluster = cluster();
    cluster.put(spec.clone()).unwrap();
    cluster.run_agents(Health::Healthy);
    cluster.wait(MIN_LIVE_MS);
    assert!(!cluster.is_deploying());
    cluster
}

/// Returns the most recent deployment.
fn latest(cluster: &Cluster) -> Deployment {
    Deployment::clone(cluster.state.deployments().next_back().expect("a deployment exists"))
}

fn explanation(cluster: &Cluster) -> String {
    explain::deployment(&cluster.state, &latest(cluster), ClusterTime(cluster.now)).join("; ")
}

/// Returns the running instances of the target version.
fn new_instances(cluster: &Cluster) -> Vec<InstanceId> {
    let app = cluster.app("/web");
    let new = cluster.state.instances_of(app).filter(|it| it.is_desired() && app.is_current(it) && it.is_running());
    new.map(|it| it.id).collect()
}

/// Counts the old instances that are not stopping.
fn n_old(cluster: &Cluster) -> usize {
    let app = cluster.app("/web");
    cluster.state.instances_of(app).filter(|it| it.is_desired() && !app.is_current(it)).count()
}

fn running(health: Health) -> ObservedState {
    ObservedState::Running { ip: None, health, checks: Vec::new(), readiness: Readiness::default() }
}

#[test]
fn deployment_ends_after_min_healthy_time() {
    for spec in [app("/web", 3), unchecked(app("/web", 3))] {
        let mut cluster = cluster();
        cluster.put(spec).unwrap();
        cluster.run_agents(Health::Healthy);
        cluster.wait(MIN_LIVE_MS - 100);
        assert!(cluster.is_deploying());
        assert!(explanation(&cluster).contains("3 instances are healthy, and must stay healthy for 5 s"));
        cluster.wait(100);
        assert_eq!(latest(&cluster).outcome, Some(Outcome::Succeeded));
    }
}

#[test]
fn version_that_crashes_early_replaces_nothing_and_fails() {
    // Apps without health checks, and apps that pass them before they crash.
    for (spec, min, over) in [
        (unchecked(app("/web", 4)), 100, 100),
        (unchecked(app("/web", 4)), 50, 0),
        (app("/web", 4), 100, 0),
        (app("/web", 4), 75, 50),
    ] {
        let floor = 4 * min as usize / 100;
        let spec = labelled(
            labelled(upgrade(spec, min, over), "EKIDEN_DEPLOYMENT_DEADLINE", "30"),
            "EKIDEN_DEPLOYMENT_ROLLBACK",
            "true",
        );
        let mut cluster = deployed_cluster(&spec);
        let update = cluster.put(image(spec, "web:2")).unwrap().deployment.unwrap();
        for _ in 0..600 {
            for instance in new_instances(&cluster) {
                let since = cluster.state.instance(instance).unwrap().since.running.unwrap();
                if cluster.now >= since.0 + MIN_LIVE_MS - 500 {
                    cluster.crash(instance);
                }
            }
            cluster.run_agents(Health::Healthy);
            cluster.wait(100);
            if cluster.state.deployment(update).unwrap().outcome.is_some() {
                break;
            }
            assert!(n_old(&cluster) >= floor, "{min} {over}: {}", cluster.summary("/web"));
        }
        let Some(Outcome::Failed { reason, rolled_back_by: Some(_) }) =
            cluster.state.deployment(update).unwrap().outcome.clone()
        else {
            panic!("{:?}", cluster.state.deployment(update).unwrap())
        };
        assert!(reason.contains("exit code 1"), "{reason}");
        cluster.settle();
        cluster.wait(60_000);
        cluster.settle();
        cluster.wait(MIN_LIVE_MS);
        assert_eq!((cluster.summary("/web").as_str(), cluster.is_deploying()), ("4 new healthy", false));
    }
}

#[test]
fn brief_failure_restarts_min_healthy_time() {
    let mut cluster = deployed_cluster(&app("/web", 1));
    cluster.put(image(app("/web", 1), "web:2")).unwrap();
    cluster.run_agents(Health::Healthy);
    let [new] = new_instances(&cluster)[..] else { panic!("expected one new instance") };
    cluster.wait(MIN_LIVE_MS - 1_000);
    cluster.report(new, running(Health::Unhealthy));
    cluster.report(new, running(Health::Healthy));
    cluster.wait(MIN_LIVE_MS - 100);
    assert_eq!(n_old(&cluster), 1);
    cluster.wait(100);
    assert_eq!(n_old(&cluster), 0);
}

/// Returns the duration of an update of `n` instances that each become healthy after 100 ms.
fn duration_of_update(n: u32, min: u32, over: u32) -> u64 {
    let mut cluster = deployed_cluster(&upgrade(app("/web", n), min, over));
    let began = cluster.now;
    cluster.put(image(upgrade(app("/web", n), min, over), "web:2")).unwrap();
    while cluster.is_deploying() {
        cluster.wait(100);
        cluster.run_agents(Health::Healthy);
    }
    cluster.now - began
}

#[test]
fn update_waits_only_for_first_and_last_instance() {
    // When all start together, the two waits coincide.
    assert!(duration_of_update(9, 100, 100) < MIN_LIVE_MS + 1_000);
    // In batches.
    for (n, min, over) in [(2, 100, 0), (9, 100, 0), (9, 50, 0), (9, 90, 20)] {
        let took = duration_of_update(n, min, over);
        assert!((2 * MIN_LIVE_MS..2 * MIN_LIVE_MS + 5_000).contains(&took), "{n} {min} {over}: {took}");
    }
}

#[test]
fn failure_requires_version_to_be_verified_again() {
    let spec = upgrade(app("/web", 6), 100, 0);
    let mut cluster = deployed_cluster(&spec);
    cluster.put(image(spec, "web:2")).unwrap();
    cluster.run_agents(Health::Healthy);
    cluster.wait(MIN_LIVE_MS);
    // The version is verified, so later instances count immediately.
    cluster.run_agents(Health::Healthy);
    cluster.run_agents(Health::Healthy);
    assert_eq!(n_old(&cluster), 4, "{}", cluster.summary("/web"));
    let young = *new_instances(&cluster).last().unwrap();
    cluster.crash(young);
    for _ in 0..10 {
        cluster.run_agents(Health::Healthy);
        cluster.wait(100);
    }
    assert_eq!(n_old(&cluster), 4, "no more old instances stop: {}", cluster.summary("/web"));
    cluster.wait(MIN_LIVE_MS);
    for _ in 0..40 {
        cluster.run_agents(Health::Healthy);
        cluster.wait(200);
    }
    assert_eq!((cluster.summary("/web").as_str(), cluster.is_deploying()), ("6 new healthy", false));
}

#[test]
fn min_healthy_time_is_configurable_and_extends_deadline() {
    for (setting_ms, label, expect) in
        [(0, None, 0), (2_000, None, 2_000), (2_000, Some("0"), 0), (0, Some("7"), 7_000)]
    {
        let mut cluster = cluster();
        cluster.submit(Command::Configure { settings: Settings { min_live_ms: setting_ms, ..settings() } }).unwrap();
        let spec = label.iter().fold(app("/web", 1), |spec, it| labelled(spec, "EKIDEN_MIN_LIVE", it));
        cluster.put(labelled(spec, "EKIDEN_DEPLOYMENT_DEADLINE", "1")).unwrap();
        cluster.run_agents(Health::Healthy);
        for _ in 0..(expect / 100) {
            assert!(cluster.is_deploying());
            cluster.wait(100);
        }
        assert_eq!(latest(&cluster).outcome, Some(Outcome::Succeeded), "{setting_ms} {label:?}");
    }
}

#[test]
fn scale_up_counts_immediately_but_waits_to_finish() {
    let mut cluster = deployed_cluster(&app("/web", 2));
    cluster.put(app("/web", 4)).unwrap();
    cluster.run_agents(Health::Healthy);
    let serving = latest(&cluster).changes[&id("/web")].progress.serving;
    assert_eq!((serving, cluster.is_deploying()), (4, true));
    cluster.wait(MIN_LIVE_MS);
    assert!(!cluster.is_deploying());
    // Scaling down has nothing to wait for.
    cluster.put(app("/web", 3)).unwrap();
    cluster.run_agents(Health::Healthy);
    assert!(!cluster.is_deploying());
}

/// Returns the same app with a different health check.
fn with_check_command(mut spec: AppSpec, command: &str) -> AppSpec {
    spec.policy.health_checks[0].kind = HealthKind::Command { value: command.to_owned(), is_exec: false };
    spec
}

/// Returns the instances that use the target version's health checks.
fn switched_instances(cluster: &Cluster) -> Vec<InstanceId> {
    let app = cluster.app("/web");
    cluster
        .state
        .instances_of(app)
        .filter(|it| it.is_desired() && !app.has_outdated_checks(it))
        .map(|it| it.id)
        .collect()
}

/// Counts the assignments that have this check command.
fn n_assigned_check(cluster: &Cluster, command: &str) -> usize {
    let command = HealthKind::Command { value: command.to_owned(), is_exec: false };
    let specs = cluster.state.instances().filter_map(|it| cluster.state.assignment(it).spec);
    specs.filter(|it| it.policy.health_checks[0].kind == command).count()
}

#[test]
fn new_health_checks_apply_to_one_instance_first() {
    for (min, over) in [(100, 100), (100, 0), (0, 0)] {
        let spec = upgrade(app("/web", 4), min, over);
        let mut cluster = deployed_cluster(&spec);
        let all = cluster.wanted("/web");
        let spec = labelled(spec, "team", "pay");
        cluster.put(spec.clone()).unwrap();
        cluster.put(with_check_command(spec, "true")).unwrap();
        let labels = all.iter().map(|it| cluster.state.assignment(cluster.state.instance(*it).unwrap()).spec.unwrap());
        assert!(
            labels.into_iter().all(|it| it.policy.labels.contains_key("team")),
            "other policy changes still apply to all"
        );
        let [first] = switched_instances(&cluster)[..] else {
            panic!("expected one instance on trial: {:?}", switched_instances(&cluster))
        };
        assert_eq!(n_assigned_check(&cluster, "true"), 1);
        cluster.wait(60_000);
        assert_eq!(switched_instances(&cluster), [first], "it has not passed them yet");
        assert!(
            explanation(&cluster).contains("3 instances are waiting for another instance to pass"),
            "{}",
            explanation(&cluster)
        );
        cluster.report(first, running(Health::Healthy));
        assert_eq!(switched_instances(&cluster), all);
        assert!(cluster.is_deploying());
        for instance in &all[1..] {
            cluster.report(*instance, running(Health::Healthy));
        }
        assert_eq!((cluster.is_deploying(), cluster.wanted("/web")), (false, all));
    }
}

#[test]
fn wrong_health_check_stops_at_first_instance_with_reason() {
    let spec =
        labelled(labelled(app("/web", 4), "EKIDEN_DEPLOYMENT_DEADLINE", "30"), "EKIDEN_DEPLOYMENT_ROLLBACK", "true");
    let mut cluster = deployed_cluster(&spec);
    let all = cluster.wanted("/web");
    let before = cluster.app("/web").current.version;
    cluster.put(with_check_command(spec, "false")).unwrap();
    let [first] = switched_instances(&cluster)[..] else { panic!("expected one instance on trial") };
    // Its agent keeps reporting health by the old checks.
    let node = cluster.state.instance(first).unwrap().node.clone();
    let trial = Some("the command exited with code 1".to_owned());
    let seen = Observation {
        instance: first,
        checks_version: before,
        trial,
        seen: running(Health::Healthy),
        evidence: None,
        volume_missing: false,
    };
    let n_failing = |cluster: &Cluster| cluster.state.n_failing_new_checks(cluster.app("/web"));
    assert_eq!(n_failing(&cluster), 0);
    cluster.submit(Command::Report { node, observations: vec![seen], destroyed: Vec::new() }).unwrap();
    assert_eq!(n_failing(&cluster), 1);
    for _ in 0..29 {
        cluster.wait(1_000);
        assert_eq!((n_assigned_check(&cluster, "false"), cluster.summary("/web").as_str()), (1, "4 new healthy"));
        let serving = latest(&cluster).changes[&id("/web")].progress.serving;
        assert_eq!(serving, 0, "none has passed the new checks");
    }
    let update = latest(&cluster).id;
    cluster.wait(10_000);
    let Some(Outcome::Failed { reason, rolled_back_by: Some(_) }) =
        cluster.state.deployment(update).unwrap().outcome.clone()
    else {
        panic!("{:?}", cluster.state.deployment(update))
    };
    assert!(reason.contains("the command exited with code 1"), "{reason}");
    assert_eq!(n_failing(&cluster), 0);
    assert_eq!((n_assigned_check(&cluster, "false"), cluster.wanted("/web"), cluster.is_deploying()), (0, all, false));
}

#[test]
fn unhealthy_instances_switch_checks_immediately_and_stale_steps_are_ignored() {
    let mut cluster = deployed_cluster(&app("/web", 3));
    let all = cluster.wanted("/web");
    for instance in &all[1..] {
        cluster.report(*instance, running(Health::Unhealthy));
    }
    let apps = vec![(with_check_command(app("/web", 3), "true"), Expect::Any)];
    cluster.apply(Command::PutApps { apps, force: false }).unwrap();
    let version = cluster.app("/web").current.version;
    let follow = |it: &InstanceId| Step::Follow { instance: *it, version };
    // In any step order, healthy instances wait while one is on trial.
    let mut steps: Vec<Step> = all.iter().rev().map(follow).collect();
    steps.push(Step::Follow { instance: all[0], version: Timestamp(1) });
    cluster.apply(Command::Execute { steps }).unwrap();
    assert_eq!(switched_instances(&cluster), all[1..]);
    cluster.plan();
    assert_eq!(switched_instances(&cluster), all[1..]);
}

#[test]
fn instance_below_failure_threshold_counts_as_healthy() {
    let missed = |below_threshold| {
        let check = CheckResult { below_threshold, consecutive_failures: 1, ..CheckResult::default() };
        let readiness = Readiness::default();
        ObservedState::Running { ip: None, health: Health::Unhealthy, checks: vec![check], readiness }
    };
    for (below_threshold, left) in [(true, 3), (false, 0)] {
        let mut cluster = deployed_cluster(&app("/web", 3));
        for instance in cluster.wanted("/web") {
            cluster.report(instance, missed(below_threshold));
        }
        cluster.put(image(app("/web", 3), "web:2")).unwrap();
        assert_eq!(n_old(&cluster), left, "below the failure threshold: {below_threshold}");
    }
}

#[test]
fn second_kill_or_shorter_grace_period_speeds_up_stop() {
    let mut spec = app("/web", 1);
    spec.policy.kill_grace_ms = Some(600_000);
    let mut cluster = deployed_cluster(&spec);
    let victim = cluster.wanted("/web")[0];
    let grace = |cluster: &Cluster| cluster.state.assignment(cluster.state.instance(victim).unwrap()).kill_grace_ms;
    let kill = Command::Kill { instances: vec![victim], scale: false, force: false, wipe: false };
    cluster.submit(kill.clone()).unwrap();
    assert_eq!(grace(&cluster), 600_000);
    spec.policy.kill_grace_ms = Some(60_000);
    cluster.submit(Command::PutApps { apps: vec![(spec, Expect::Any)], force: true }).unwrap();
    assert_eq!(grace(&cluster), 60_000);
    let applied = cluster.submit(kill).unwrap();
    let reported =
        applied.events.iter().any(|it| matches!(it, Event::InstanceReassigned { instance } if instance.id == victim));
    assert!(reported && applied.killed.is_empty());
    assert_eq!(grace(&cluster), cluster::state::KILL_GRACE_MS);
}

#[test]
fn deleting_an_app_speeds_up_pending_stops() {
    let mut spec = app("/web", 2);
    spec.policy.kill_grace_ms = Some(600_000);
    let mut cluster = deployed_cluster(&spec);
    let [victim, other] = cluster.wanted("/web")[..] else { panic!("expected two instances") };
    cluster.submit(Command::Kill { instances: vec![victim], scale: false, force: false, wipe: false }).unwrap();
    cluster.submit(Command::RemoveApp { app: id("/web"), force: true }).unwrap();
    let grace = |it| cluster.state.assignment(cluster.state.instance(it).unwrap()).kill_grace_ms;
    assert_eq!((grace(victim), grace(other)), (cluster::state::KILL_GRACE_MS, 600_000));
}

/// Sets or clears the Consul error of these nodes.
fn set_consul_error(cluster: &mut Cluster, nodes: &[&str], reason: Option<&str>) {
    for node in nodes {
        let consul_error = reason.map(str::to_owned);
        cluster.submit(Command::Degrade { node: NodeId::new(node), reason: None, consul_error, clock: None }).unwrap();
    }
}

#[test]
fn update_waits_for_consul_registration() {
    let spec = upgrade(app("/web", 3), 100, 100);
    let mut cluster = deployed_cluster(&spec);
    let nodes = ["n1", "n2", "n3"];
    set_consul_error(&mut cluster, &nodes, Some("connection refused"));
    cluster.put(image(spec, "web:2")).unwrap();
    cluster.run_agents(Health::Healthy);
    cluster.wait(MIN_LIVE_MS * 10);
    assert_eq!((new_instances(&cluster).len(), n_old(&cluster)), (3, 3));
    assert!(
        explanation(&cluster).contains("not registered in Consul yet: connection refused"),
        "{}",
        explanation(&cluster)
    );
    assert!(cluster.state.nodes().all(|it| it.degraded().is_some_and(|it| it.contains("connection refused"))));
    set_consul_error(&mut cluster, &nodes, None);
    assert_eq!(n_old(&cluster), 0, "{}", cluster.summary("/web"));
    cluster.settle();
    assert_eq!(latest(&cluster).outcome, Some(Outcome::Succeeded));
}

#[test]
fn consul_outage_blocks_neither_recovery_nor_unregistered_apps() {
    let mut cluster = deployed_cluster(&app("/web", 3));
    set_consul_error(&mut cluster, &["n1", "n2", "n3"], Some("connection refused"));
    let dead = cluster.wanted("/web")[0];
    cluster.crash(dead);
    cluster.wait(60_000);
    cluster.run_agents(Health::Healthy);
    assert_eq!(cluster.wanted("/web").len(), 3);
    cluster.put(labelled(app("/batch", 2), "consul", "false")).unwrap();
    cluster.run_agents(Health::Healthy);
    cluster.wait(MIN_LIVE_MS);
    assert!(!cluster.is_deploying());
    cluster
        .submit(Command::Configure { settings: Settings { wait_for_consul: false, ..Settings::default() } })
        .unwrap();
    cluster.put(image(app("/web", 3), "web:2")).unwrap();
    for _ in 0..10 {
        cluster.run_agents(Health::Healthy);
        cluster.wait(MIN_LIVE_MS);
    }
    assert!(!cluster.is_deploying(), "{}", explanation(&cluster));
}

#[test]
fn placement_prefers_nodes_with_working_consul() {
    let mut cluster = cluster();
    set_consul_error(&mut cluster, &["n1", "n2"], Some("connection refused"));
    cluster.put(app("/web", 3)).unwrap();
    let nodes: Vec<_> = cluster.state.instances().map(|it| it.node.to_string()).collect();
    assert_eq!(nodes, ["n3"; 3]);
}
