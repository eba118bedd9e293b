//! Autoscaled apps together with deploys, rollbacks, scaling, locks, quotas and previews.

use crate::support::{Cluster, app, id, image};
use cluster::autoscale::{Autoscaler, CpuSamples, Reason, Samples};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;

const WEB: &str = "/pay/web";

/// Returns a definition as the parser produces it.
fn autoscaled(min: u32, max: u32) -> AppSpec {
    let mut spec = app(WEB, min);
    let labels = [("EKIDEN_AUTOSCALE_MIN", min), ("EKIDEN_AUTOSCALE_MAX", max), ("EKIDEN_AUTOSCALE_CPU", 50)];
    spec.policy.add_labels(labels.map(|(name, it)| (name.to_owned(), it.to_string())));
    spec
}

/// Returns a cluster whose app has bounds of 2 and 8, and was autoscaled to 5 instances.
fn at_five() -> Cluster {
    let mut cluster = Cluster::with_nodes(3);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    cluster.put(autoscaled(2, 8)).unwrap();
    cluster.settle();
    assert_eq!(autoscale(&mut cluster, 2, 5).unwrap().deployment, None);
    assert_eq!(settled(&mut cluster), 5);
    cluster
}

fn autoscale(cluster: &mut Cluster, from: u32, to: u32) -> Result<Applied, Rejected> {
    cluster.submit(Command::Autoscale { app: id(WEB), from, to, readings: Vec::new() })
}

fn scale(instances: u32) -> Command {
    Command::ScaleApps { apps: vec![Scaling { app: id(WEB), instances, expect: Expect::Any }], force: false }
}

fn settled(cluster: &mut Cluster) -> usize {
    cluster.settle();
    assert!(!cluster.is_deploying());
    cluster.wanted(WEB).len()
}

fn group() -> PathId {
    PathId::parse("/pay").unwrap()
}

#[test]
fn deploys_rollbacks_and_restarts_keep_the_count() {
    let mut cluster = at_five();
    let first = cluster.app(WEB).current.version;
    cluster.put(autoscaled(2, 8)).unwrap();
    assert_eq!((settled(&mut cluster), cluster.app(WEB).versions.len()), (5, 1));

    cluster.put(image(autoscaled(2, 8), "web:2")).unwrap();
    assert_eq!(cluster.summary(WEB), "5 new staging, 5 old healthy", "the update limits apply to the count");
    assert_eq!(settled(&mut cluster), 5);
    for command in [
        Command::RestoreApp { app: id(WEB), version: first, pin: None, force: false },
        Command::RestartApp { app: id(WEB), force: false },
        Command::RestoreGroup { group: group(), version: first, force: false },
    ] {
        cluster.submit(command).unwrap();
        assert_eq!((settled(&mut cluster), cluster.app(WEB).current.spec.instances), (5, 2));
    }
    let deployment = cluster.put(image(autoscaled(2, 8), "web:3")).unwrap().deployment.unwrap();
    cluster.submit(Command::RollBack { deployment }).unwrap();
    assert_eq!(settled(&mut cluster), 5);
}

#[test]
fn changed_settings_start_from_the_current_count() {
    let mut cluster = at_five();
    for (spec, expect) in [(autoscaled(2, 3), 3), (autoscaled(2, 8), 3), (autoscaled(6, 8), 6), (app(WEB, 4), 4)] {
        cluster.put(spec).unwrap();
        assert_eq!(settled(&mut cluster), expect);
    }
    assert!(!cluster.state.has_autoscaled_apps());
    assert_eq!(autoscale(&mut cluster, 4, 7), Err(Rejected::NoChange));
    let fixed = cluster.app(WEB).current.version;
    cluster.put(autoscaled(1, 8)).unwrap();
    assert_eq!(settled(&mut cluster), 4);
    autoscale(&mut cluster, 4, 7).unwrap();
    cluster.submit(Command::RestoreApp { app: id(WEB), version: fixed, pin: None, force: false }).unwrap();
    assert_eq!(settled(&mut cluster), 7, "a rollback to a fixed count keeps the instances");
}

#[test]
fn users_scale_within_the_bounds_and_can_stop_the_app() {
    let mut cluster = at_five();
    let by = |factor_ppm| Command::ScaleGroup { group: group(), factor_ppm, force: false };
    for (command, expect) in [
        (scale(2), 2),
        (scale(3), 3),
        (by(2_000_000), 6),
        (by(2_000_000), 8),
        (by(1), 2),
        (scale(0), 0),
        (by(2_000_000), 0),
    ] {
        cluster.submit(command).unwrap();
        assert_eq!(settled(&mut cluster), expect);
    }
    assert_eq!(autoscale(&mut cluster, 0, 2), Err(Rejected::NoChange), "a stopped app stays stopped");
    cluster.submit(scale(4)).unwrap();
    assert_eq!(settled(&mut cluster), 4);
    let instances = cluster.wanted(WEB)[..1].to_vec();
    cluster.submit(Command::Kill { instances, scale: true, force: false, wipe: false }).unwrap();
    assert_eq!(settled(&mut cluster), 3);
}

#[test]
fn outdated_decisions_are_rejected() {
    let mut cluster = at_five();
    for (from, to) in [(2, 3), (5, 9), (5, 1)] {
        assert_eq!(autoscale(&mut cluster, from, to), Err(Rejected::NoChange));
    }
    let deployment = cluster.put(image(autoscaled(2, 8), "web:2")).unwrap().deployment.unwrap();
    assert_eq!(autoscale(&mut cluster, 5, 4), Err(Rejected::NoChange), "no scale-down during a deployment");
    autoscale(&mut cluster, 5, 6).unwrap();
    cluster.submit(Command::Pause { deployment }).unwrap();
    let paused = cluster.app(WEB).desired_count();
    assert_eq!(autoscale(&mut cluster, paused, 7), Err(Rejected::NoChange));
    cluster.submit(Command::Continue { deployment }).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary(WEB), "6 new healthy");
}

#[test]
fn locks_block_users_but_not_the_autoscaler() {
    let mut cluster = at_five();
    cluster.submit_as("ops", Command::Lock { path: group(), options: LockOptions::default() }).unwrap();
    assert!(cluster.submit_as("ci", scale(3)).is_err());
    autoscale(&mut cluster, 5, 6).unwrap();
    assert_eq!(settled(&mut cluster), 6);
}

#[test]
fn quotas_count_the_maximum() {
    let mut cluster = at_five();
    let policy = RunPolicy { quota: Quota { instances: Some(9), ..Quota::default() }, ..RunPolicy::default() };
    cluster.submit(Command::SetRunPolicy { path: group(), policy: Some(Box::new(policy)) }).unwrap();
    let is_over = |it: Result<Applied, Rejected>| matches!(it, Err(Rejected::PolicyViolations(_)));
    assert!(is_over(cluster.put(autoscaled(2, 10))) && is_over(cluster.put(app("/pay/api", 2))));
    cluster.submit(scale(0)).unwrap();
    cluster.put(app("/pay/api", 2)).unwrap();
    cluster.settle();
    assert!(is_over(cluster.submit(scale(2))));
}

#[test]
fn suspended_environment_stays_stopped_and_resumes_at_the_minimum() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    let put = |suspended| Command::PutEnvironment {
        path: group(),
        options: EnvironmentOptions { suspended, ..EnvironmentOptions::default() },
        request: Box::new(DeployCommand {
            apps: vec![],
            force: false,
            once: None,
            options: DeploymentOptions::default(),
            passwords: Vec::new(),
        }),
    };
    cluster.submit(put(None)).unwrap();
    cluster.put(autoscaled(2, 8)).unwrap();
    cluster.settle();
    autoscale(&mut cluster, 2, 5).unwrap();
    cluster.submit(put(Some(true))).unwrap();
    assert_eq!(settled(&mut cluster), 0);
    assert_eq!(autoscale(&mut cluster, 5, 6), Err(Rejected::NoChange));
    cluster.submit(put(Some(false))).unwrap();
    assert_eq!(settled(&mut cluster), 2);
}

#[test]
fn new_leader_finds_the_app_and_keeps_its_count() {
    let mut cluster = Cluster::with_new_leader(at_five().state.indexed());
    assert_eq!((settled(&mut cluster), cluster.state.autoscaled_apps().count()), (5, 1));
}

#[test]
fn scale_down_needs_a_full_window_of_complete_samples() {
    let (cluster, mut autoscaler) = (at_five(), Autoscaler::default());
    let mut now = ClusterTime(cluster.now);
    let mut idle = |after_ms, n_sampled, since: Option<ClusterTime>| {
        now = now.plus_ms(after_ms);
        let used_micro = cluster.wanted(WEB).into_iter().take(n_sampled).map(|it| (it, 0)).collect();
        let samples = Samples { cpu: CpuSamples { since: since.unwrap_or(now), used_micro }, ..Samples::default() };
        let command = autoscaler.evaluate(&cluster.state, cluster.app(WEB), &samples, now);
        (command.is_some(), autoscaler.decision(&id(WEB)).unwrap().reason)
    };
    assert!((0..19).all(|_| !idle(15_000, 5, None).0));
    assert_eq!(idle(15_000, 4, None), (false, Reason::MissingSamples));
    assert_eq!(idle(15_000, 5, Some(ClusterTime(0))), (false, Reason::MissingSamples), "they were still starting");
    assert!((0..19).all(|_| !idle(15_000, 5, None).0));
    assert!(!idle(3_600_000, 5, None).0, "the leader was paused");
    assert!((0..19).all(|_| !idle(15_000, 5, None).0));
    assert_eq!(idle(15_000, 5, None), (true, Reason::ScaleDown));
}
