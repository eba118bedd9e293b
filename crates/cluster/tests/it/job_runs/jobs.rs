//! Jobs: runs triggered by deployments and schedules, no overlap, and dependent apps.

use crate::support::{Cluster, app, id, image};
use cluster::dry_run::evacuation;
use cluster::scheduling::status;
use cluster::*;
use model::protocol::ObservedState;

const MINUTE_MS: u64 = 60_000;

/// Returns a job with these extra labels.
fn job(name: &str, labels: &[(&str, &str)]) -> AppSpec {
    let mut spec = testing::app(name, 0);
    let labels = labels.iter().chain([&("EKIDEN_JOB", "true")]);
    spec.policy.add_labels(labels.copied());
    spec
}

/// Returns a job's only instance.
fn instance(cluster: &Cluster, job: &str) -> InstanceId {
    let [one] = cluster.wanted(job)[..] else { panic!("{job} has {}", cluster.summary(job)) };
    one
}

/// Starts a job's instance and makes it exit with this code.
fn end(cluster: &mut Cluster, job: &str, exit_code: i64) {
    let one = instance(cluster, job);
    cluster.run_agents(Health::Healthy);
    let kind = if exit_code == 0 { TerminationKind::Finished } else { TerminationKind::Failed };
    let end = Termination { kind, exit_code: Some(exit_code), message: format!("exit code {exit_code}") };
    cluster.report(one, ObservedState::Ended(end));
    cluster.run_agents(Health::Healthy);
}

/// Returns a job's finished runs, each as `cause outcome`.
fn past_runs(cluster: &Cluster, job: &str) -> Vec<String> {
    let runs = cluster.app(job).runs.as_ref().unwrap();
    let cause = |it: &Run| match it.cause {
        RunCause::Deployed(_) => "deployed",
        RunCause::Scheduled(_) => "scheduled",
    };
    runs.past.iter().map(|it| format!("{} {:?}", cause(it), it.end.as_ref().unwrap().outcome).to_lowercase()).collect()
}

fn status_name(cluster: &Cluster, app: &str) -> &'static str {
    status::of(&cluster.state, cluster.app(app), ClusterTime(cluster.now)).word.name()
}

fn outcome(cluster: &Cluster, of: &Applied) -> Option<Outcome> {
    cluster.state.deployment(of.deployment.unwrap()).unwrap().outcome.clone()
}

#[test]
fn runs_once_per_deployment_that_changes_it() {
    let mut cluster = Cluster::with_nodes(2);
    let first = cluster.put(job("/migrate", &[])).unwrap();
    assert_eq!(outcome(&cluster, &first), None, "the deployment waits for the run");
    end(&mut cluster, "/migrate", 0);
    assert_eq!(outcome(&cluster, &first), Some(Outcome::Succeeded));
    assert_eq!((cluster.summary("/migrate"), status_name(&cluster, "/migrate")), (String::new(), "idle"));

    // Neither the same definition nor a label change triggers a run.
    for spec in [job("/migrate", &[]), job("/migrate", &[("team", "pay")])] {
        let applied = cluster.put(spec).unwrap();
        assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded));
        assert_eq!(cluster.summary("/migrate"), "");
    }

    cluster.put(image(job("/migrate", &[("team", "pay")]), "web:2")).unwrap();
    end(&mut cluster, "/migrate", 0);
    cluster.submit(Command::RestartApp { app: id("/migrate"), force: false }).unwrap();
    end(&mut cluster, "/migrate", 0);
    assert_eq!(past_runs(&cluster, "/migrate"), ["deployed succeeded"; 3]);
}

#[test]
fn dependents_deploy_only_after_success() {
    let mut cluster = Cluster::with_nodes(2);
    let both = |tag: &str| {
        let (mut api, migrate) = (image(app("/api", 2), tag), image(job("/migrate", &[]), tag));
        api.policy.dependencies = vec![PathId::parse("/migrate").unwrap()];
        Command::PutApps { apps: vec![(api, Expect::Any), (migrate, Expect::Any)], force: false }
    };
    cluster.submit(both("web:1")).unwrap();
    assert_eq!(cluster.summary("/api"), "");
    end(&mut cluster, "/migrate", 0);
    cluster.settle();
    assert_eq!(cluster.summary("/api"), "2 new healthy");

    let second = cluster.submit(both("web:2")).unwrap();
    end(&mut cluster, "/migrate", 3);
    let Some(Outcome::Failed { reason, rolled_back_by: None }) = outcome(&cluster, &second) else {
        panic!("the deployment should have failed: {:?}", outcome(&cluster, &second))
    };
    assert_eq!(reason, "run 2 of job /migrate failed: exit code 3");
    cluster.settle();
    let there = cluster.wanted("/api").into_iter().map(|it| cluster.state.instance(it).unwrap().version);
    assert!(
        there.into_iter().all(|it| cluster.app("/api").versions[&it].spec.run.image == "web:1"),
        "nothing is replaced"
    );
    assert_eq!(status_name(&cluster, "/migrate"), "failed");
    let failure = &cluster.state.deployment(second.deployment.unwrap()).unwrap().failures[&id("/migrate")];
    assert_eq!(failure.exit_code, Some(3), "the deployment records the exit code");
}

#[test]
fn rollback_does_not_run_previous_version() {
    let mut cluster = Cluster::with_nodes(1);
    let rolled_back = |it: &str| image(job("/migrate", &[("EKIDEN_DEPLOYMENT_ROLLBACK", "true")]), it);
    cluster.put(rolled_back("web:1")).unwrap();
    end(&mut cluster, "/migrate", 0);
    let second = cluster.put(rolled_back("web:2")).unwrap();
    end(&mut cluster, "/migrate", 1);
    cluster.settle();
    assert!(matches!(outcome(&cluster, &second), Some(Outcome::Failed { rolled_back_by: Some(_), .. })));
    assert_eq!(cluster.app("/migrate").current.spec.run.image, "web:1");
    assert_eq!(past_runs(&cluster, "/migrate"), ["deployed succeeded", "deployed failed"]);
    assert!(!cluster.is_deploying());
}

#[test]
fn schedule_triggers_one_run_each_time() {
    let mut cluster = Cluster::with_nodes(2);
    let applied = cluster.put(job("/tidy", &[("EKIDEN_SCHEDULE", "*/10 * * * *")])).unwrap();
    assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded), "it does not run now");
    assert_eq!((cluster.summary("/tidy"), status_name(&cluster, "/tidy")), (String::new(), "idle"));
    cluster.wait(9 * MINUTE_MS);
    assert_eq!(cluster.summary("/tidy"), "");
    cluster.wait(MINUTE_MS);
    assert_eq!(cluster.summary("/tidy"), "1 new staging");

    // New leaders know about the run in progress.
    for _ in 0..3 {
        cluster = Cluster::with_new_leader(cluster.state);
    }
    end(&mut cluster, "/tidy", 0);
    cluster.wait(MINUTE_MS);
    assert_eq!(past_runs(&cluster, "/tidy"), ["scheduled succeeded"]);

    // There was no leader at the scheduled time.
    cluster.now += 9 * MINUTE_MS + 2_000;
    cluster = Cluster::with_new_leader(cluster.state.clone()).at(cluster.now);
    cluster.run_agents(Health::Healthy);

    // Runs do not overlap, and a new definition applies from the next run.
    cluster.wait(10 * MINUTE_MS);
    let one = instance(&cluster, "/tidy");
    cluster.put(image(job("/tidy", &[("EKIDEN_SCHEDULE", "*/10 * * * *")]), "web:2")).unwrap();
    assert!(!cluster.is_deploying());
    assert_eq!(instance(&cluster, "/tidy"), one);
    end(&mut cluster, "/tidy", 1);
    assert_eq!(past_runs(&cluster, "/tidy"), ["scheduled succeeded", "scheduled skipped", "scheduled failed"]);
    assert_eq!((cluster.summary("/tidy"), status_name(&cluster, "/tidy")), (String::new(), "failed"));

    // A user triggers a run.
    let by_hand = cluster.submit(Command::RestartApp { app: id("/tidy"), force: false }).unwrap();
    end(&mut cluster, "/tidy", 0);
    assert_eq!(outcome(&cluster, &by_hand), Some(Outcome::Succeeded));

    // A suspended job never runs.
    let scaling = Scaling { app: id("/tidy"), instances: 0, expect: Expect::Any };
    cluster.submit(Command::ScaleApps { apps: vec![scaling], force: false }).unwrap();
    cluster.wait(60 * MINUTE_MS);
    assert_eq!((cluster.summary("/tidy"), status_name(&cluster, "/tidy")), (String::new(), "suspended"));
}

#[test]
fn retries_up_to_limit_without_overlap() {
    let mut cluster = Cluster::with_nodes(2);
    let applied = cluster.put(job("/load", &[("EKIDEN_ATTEMPTS", "3"), ("EKIDEN_TIMEOUT", "600")])).unwrap();
    end(&mut cluster, "/load", 1);
    assert_eq!((cluster.summary("/load"), status_name(&cluster, "/load")), (String::new(), "delayed"));
    cluster.wait(MINUTE_MS);

    // An attempt that never started does not count.
    let one = instance(&cluster, "/load");
    let end_of = |kind| Termination { kind, exit_code: None, message: "no such image".to_owned() };
    cluster.report(one, ObservedState::Ended(end_of(TerminationKind::NotStarted)));
    cluster.run_agents(Health::Healthy);
    cluster.wait(MINUTE_MS);

    // An attempt that times out is stopped before the next begins.
    cluster.run_agents(Health::Healthy);
    cluster.wait(600_000);
    assert_eq!(cluster.summary("/load"), "1 new stopping");
    cluster.run_agents(Health::Healthy);
    cluster.wait(MINUTE_MS);

    // The node is lost during the last attempt, so its result is unknown.
    let node = cluster.state.instance(instance(&cluster, "/load")).unwrap().node.clone();
    cluster.run_agents(Health::Healthy);
    cluster.submit(Command::MarkLost { node }).unwrap();
    let Some(Outcome::Failed { reason, .. }) = outcome(&cluster, &applied) else {
        panic!("the deployment should have failed")
    };
    assert!(reason.starts_with("run 1 of job /load failed: node n"), "{reason}");
    assert_eq!(
        (cluster.wanted("/load"), past_runs(&cluster, "/load")),
        (Vec::new(), vec!["deployed failed".to_owned()])
    );
}

#[test]
fn run_may_outlast_deployment_deadline() {
    let mut cluster = Cluster::with_nodes(1);
    let applied = cluster.put(job("/import", &[("EKIDEN_DEPLOYMENT_DEADLINE", "60")])).unwrap();
    cluster.run_agents(Health::Healthy);
    cluster.wait(60 * MINUTE_MS);
    assert_eq!(outcome(&cluster, &applied), None);
    end(&mut cluster, "/import", 0);
    assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded));

    // A job that cannot be placed fails at the deadline like any app.
    let mut huge = job("/huge", &[("EKIDEN_DEPLOYMENT_DEADLINE", "60")]);
    huge.run.resources.cpu_milli = 1_000_000;
    let applied = cluster.put(huge).unwrap();
    cluster.wait(2 * MINUTE_MS);
    assert!(matches!(outcome(&cluster, &applied), Some(Outcome::Failed { .. })));
    assert!(cluster.app("/huge").run().is_none(), "it does not run after its deployment has failed");
}

#[test]
fn kill_or_cancel_stops_the_run() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(job("/a", &[])).unwrap();
    let kill = |it| Command::Kill { instances: vec![it], scale: false, force: false, wipe: false };
    cluster.run_agents(Health::Healthy);
    cluster.submit(kill(instance(&cluster, "/a"))).unwrap();
    cluster.settle();
    assert_eq!(
        (cluster.summary("/a"), past_runs(&cluster, "/a")),
        (String::new(), vec!["deployed stopped".to_owned()])
    );
    assert!(!cluster.is_deploying());

    let applied = cluster.submit(Command::RestartApp { app: id("/a"), force: false }).unwrap();
    cluster.run_agents(Health::Healthy);
    cluster.submit(Command::Cancel { deployment: applied.deployment.unwrap() }).unwrap();
    cluster.settle();
    assert_eq!(
        (cluster.summary("/a"), past_runs(&cluster, "/a")),
        (String::new(), vec!["deployed stopped".to_owned(); 2])
    );

    // A forced restart replaces the run.
    cluster.submit(Command::RestartApp { app: id("/a"), force: false }).unwrap();
    cluster.run_agents(Health::Healthy);
    let before = instance(&cluster, "/a");
    let restart = cluster.submit(Command::RestartApp { app: id("/a"), force: true }).unwrap();
    assert_eq!(cluster.summary("/a"), "1 new stopping", "the previous run stops first");
    cluster.run_agents(Health::Healthy);
    assert_ne!(instance(&cluster, "/a"), before);
    end(&mut cluster, "/a", 0);
    assert_eq!(outcome(&cluster, &restart), Some(Outcome::Succeeded));
}

#[test]
fn converts_between_app_and_job() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 3)).unwrap();
    cluster.settle();
    cluster.put(job("/web", &[])).unwrap();
    cluster.run_agents(Health::Healthy);
    end(&mut cluster, "/web", 0);
    cluster.settle();
    assert_eq!((cluster.summary("/web"), cluster.is_deploying()), (String::new(), false));
    cluster.put(app("/web", 3)).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "3 new healthy");
    assert_eq!(status_name(&cluster, "/web"), "running");

    // A run that is interrupted by conversion to an app is not resumed later.
    cluster.put(image(job("/web", &[]), "web:2")).unwrap();
    cluster.settle();
    assert!(cluster.app("/web").run().is_some());
    cluster.submit(Command::PutApps { apps: vec![(app("/web", 3), Expect::Any)], force: true }).unwrap();
    cluster.settle();
    cluster.put(job("/web", &[("EKIDEN_SCHEDULE", "@daily")])).unwrap();
    cluster.settle();
    assert_eq!((cluster.summary("/web"), cluster.app("/web").run()), (String::new(), None));
}

#[test]
fn drain_waits_for_job_to_finish() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(job("/import", &[])).unwrap();
    cluster.run_agents(Health::Healthy);
    let one = instance(&cluster, "/import");
    let node = cluster.state.instance(one).unwrap().node.clone();
    let output = evacuation::preview_drain(&cluster.state, &node, ClusterTime(cluster.now)).unwrap();
    assert!(matches!(output.stays[0].why, evacuation::UnmovableReason::Job), "{output:?}");
    let options = CordonOptions { drains: true, ..CordonOptions::default() };
    cluster.submit(Command::Cordon { node, options: Some(options) }).unwrap();
    cluster.wait(MINUTE_MS);
    assert_eq!(instance(&cluster, "/import"), one);
    end(&mut cluster, "/import", 0);
    assert_eq!(past_runs(&cluster, "/import"), ["deployed succeeded"]);
}

#[test]
fn group_scaling_skips_jobs() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(job("/pay/tidy", &[])).unwrap();
    end(&mut cluster, "/pay/tidy", 0);
    let twice = || Command::ScaleGroup { group: PathId::parse("/pay").unwrap(), factor_ppm: 2_000_000, force: true };
    // Entries of older format versions keep their old meaning.
    for (format_version, expect) in [(6, 2), (7, 1)] {
        cluster.submit(Command::RaiseFormatVersion { format_version }).unwrap();
        cluster.submit(twice()).unwrap();
        assert_eq!(cluster.app("/pay/tidy").current.spec.instances, expect, "at level {format_version}");
    }
}
