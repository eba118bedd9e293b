//! Release commands: no instance of a version starts before its release command has succeeded.

use crate::support::{Cluster, app, id, image};
use cluster::scheduling::status;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;
use model::protocol::ObservedState;

pub(crate) const JOB: &str = "/shop/web-release";

pub(crate) fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    cluster
}

pub(crate) fn web(tag: &str) -> AppSpec {
    let mut spec = image(app("/shop/web", 2), tag);
    spec.policy.add_labels([("EKIDEN_RELEASE_COMMAND", "./migrate")]);
    spec
}

pub(crate) fn worker(tag: &str) -> AppSpec {
    image(app("/shop/worker", 1), tag)
}

pub(crate) fn job(name: &str, label: (&str, &str)) -> AppSpec {
    let mut spec = testing::app(name, 0);
    spec.policy.add_labels([(label.0, label.1)]);
    spec
}

pub(crate) fn order(apps: Vec<AppSpec>) -> Box<DeployCommand> {
    let apps = apps.into_iter().map(|it| (it, Expect::Any)).collect();
    Box::new(DeployCommand {
        apps,
        force: false,
        once: None,
        options: DeploymentOptions::default(),
        passwords: Vec::new(),
    })
}

/// Deploys as `ekiden deploy` does, and lets everything start that can.
pub(crate) fn deploy(cluster: &mut Cluster, apps: Vec<AppSpec>) -> Applied {
    let applied = cluster.submit(Command::Deploy { request: order(apps) }).unwrap();
    cluster.settle();
    applied
}

/// Makes the job's only instance exit with this code.
pub(crate) fn exit(cluster: &mut Cluster, job: &str, code: i64) {
    cluster.settle();
    let [instance] = cluster.wanted(job)[..] else { panic!("{job} has '{}'", cluster.summary(job)) };
    let kind = if code == 0 { TerminationKind::Finished } else { TerminationKind::Failed };
    cluster.report(
        instance,
        ObservedState::Ended(Termination { kind, exit_code: Some(code), message: format!("exit code {code}") }),
    );
    cluster.settle();
}

/// The image of each instance that should run.
pub(crate) fn images(cluster: &Cluster, app: &str) -> Vec<String> {
    let image = |it| cluster.state.spec_of(cluster.state.instance(it).unwrap()).unwrap().run.image.clone();
    cluster.wanted(app).into_iter().map(image).collect()
}

pub(crate) fn n_runs(cluster: &Cluster, job: &str) -> u64 {
    cluster.app(job).runs.as_ref().map_or(0, |it| it.count)
}

pub(crate) fn outcome(cluster: &Cluster, of: &Applied) -> Option<Outcome> {
    cluster.state.deployment(of.deployment.unwrap()).unwrap().outcome.clone()
}

pub(crate) fn scale(app: &str, instances: u32) -> Command {
    Command::ScaleApps { apps: vec![Scaling { app: id(app), instances, expect: Expect::Any }], force: false }
}

fn restart(app: &str) -> Command {
    Command::RestartApp { app: id(app), force: false }
}

/// `shop:1` runs, and the release command of `shop:2` has failed.
fn after_failed_release() -> Cluster {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![web("shop:1"), worker("shop:1")]);
    exit(&mut cluster, JOB, 0);
    let second = deploy(&mut cluster, vec![web("shop:2"), worker("shop:2")]);
    exit(&mut cluster, JOB, 1);
    assert!(matches!(outcome(&cluster, &second), Some(Outcome::Failed { .. })));
    cluster
}

#[test]
fn app_and_apps_with_its_image_wait_for_the_release_command() {
    let mut cluster = cluster();
    let mut web = web("shop:1");
    web.policy.dependencies = vec![PathId::parse("/shop/db").unwrap()];
    let (db, cache) = (image(app("/shop/db", 1), "shop:1"), image(app("/shop/cache", 1), "redis:7"));
    let applied = deploy(&mut cluster, vec![web, worker("shop:1"), db, cache]);
    let counts =
        |cluster: &Cluster| ["web", "worker", "db", "cache"].map(|it| cluster.wanted(&format!("/shop/{it}")).len());
    assert_eq!(counts(&cluster), [0, 0, 1, 1], "the release command needs the database, whatever its image");
    let job = &cluster.app(JOB).current.spec;
    assert_eq!((job.run.cmd.as_deref(), job.run.ports.len(), &*job.run.image), (Some("./migrate"), 0, "shop:1"));
    exit(&mut cluster, JOB, 0);
    assert_eq!((counts(&cluster), outcome(&cluster, &applied)), ([2, 1, 1, 1], Some(Outcome::Succeeded)));
}

#[test]
fn failed_first_release_starts_nothing() {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![web("shop:1")]);
    exit(&mut cluster, JOB, 1);
    cluster.wait(600_000);
    let status = status::of(&cluster.state, cluster.app("/shop/web"), ClusterTime(cluster.now));
    assert_eq!((status.word.name(), images(&cluster, "/shop/web").len()), ("failed", 0));

    cluster.submit(scale("/shop/web", 3)).unwrap();
    assert_eq!(images(&cluster, "/shop/web").len(), 0);
    exit(&mut cluster, JOB, 0);
    assert_eq!(images(&cluster, "/shop/web"), ["shop:1"; 3]);
}

#[test]
fn previous_version_survives_crash_drain_scale_and_leader_change() {
    let mut cluster = after_failed_release();
    for app in ["/shop/web", "/shop/worker"] {
        cluster.crash(cluster.wanted(app)[0]);
    }
    cluster.wait(60_000);
    cluster.settle();
    let node = cluster.state.instance(cluster.wanted("/shop/web")[0]).unwrap().node.clone();
    cluster
        .submit(Command::Cordon { node, options: Some(CordonOptions { drains: true, ..CordonOptions::default() }) })
        .unwrap();
    cluster.settle();
    let encoded = serde_json::to_string(&cluster.state).unwrap();
    cluster = Cluster::with_new_leader(serde_json::from_str::<State>(&encoded).unwrap().indexed());
    for n in [4, 0, 3] {
        let scaled = cluster.submit(scale("/shop/web", n)).unwrap();
        cluster.settle();
        assert_eq!(images(&cluster, "/shop/web"), vec!["shop:1"; n as usize]);
        assert_eq!(outcome(&cluster, &scaled), Some(Outcome::Succeeded));
    }
    assert_eq!((images(&cluster, "/shop/worker"), n_runs(&cluster, JOB)), (vec!["shop:1".to_owned()], 2));
}

#[test]
fn every_kind_of_retry_reruns_the_release_command() {
    let put = |spec| Command::PutApps { apps: vec![(spec, Expect::Any)], force: false };
    for (retry, app) in [
        (Command::Deploy { request: order(vec![web("shop:2"), worker("shop:2")]) }, "/shop/worker"),
        (put(web("shop:2")), "/shop/web"),
        (put(worker("shop:2")), "/shop/worker"),
        (restart("/shop/web"), "/shop/web"),
        (restart("/shop/worker"), "/shop/worker"),
    ] {
        let mut cluster = after_failed_release();
        for (code, expect) in [(1, "shop:1"), (0, "shop:2")] {
            let applied = cluster.submit(retry.clone()).unwrap();
            exit(&mut cluster, JOB, code);
            assert!(images(&cluster, app).iter().all(|it| it == expect), "{retry:?}");
            assert_eq!(outcome(&cluster, &applied) == Some(Outcome::Succeeded), code == 0, "{retry:?}");
        }
    }
}

#[test]
fn release_command_runs_only_for_new_containers() {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![web("shop:1")]);
    exit(&mut cluster, JOB, 0);
    let mut labelled = web("shop:1");
    labelled.policy.labels.insert("team".to_owned(), "shop".to_owned());
    let redeploy = Command::Deploy { request: order(vec![labelled]) };
    for command in [redeploy, scale("/shop/web", 3), restart("/shop/web"), scale(JOB, 0), scale(JOB, 1)] {
        cluster.submit(command.clone()).unwrap();
        cluster.settle();
        assert_eq!((n_runs(&cluster, JOB), cluster.is_deploying()), (1, false), "{command:?}");
    }
    cluster.put(web("shop:2")).unwrap();
    assert_eq!(images(&cluster, JOB), ["shop:2"]);
}

#[test]
fn rollback_runs_the_release_command_only_for_a_version_that_never_started() {
    let mut cluster = after_failed_release();
    let failed = cluster.app("/shop/web").current.version;
    let good = cluster.state.good_version_before(cluster.app("/shop/web")).unwrap().version;
    let restore = |version| Command::RestoreApp { app: id("/shop/web"), version, pin: None, force: false };
    let before = cluster.wanted("/shop/web");
    cluster.submit(restore(good)).unwrap();
    cluster.settle();
    assert_eq!((cluster.wanted("/shop/web"), n_runs(&cluster, JOB), cluster.is_deploying()), (before, 2, false));

    let rejected = cluster.submit(restart("/shop/worker"));
    assert!(matches!(rejected, Err(Rejected::ReleaseCommand { .. })), "no migration ran for its image: {rejected:?}");

    cluster.submit(restore(failed)).unwrap();
    exit(&mut cluster, JOB, 1);
    assert_eq!(images(&cluster, "/shop/web"), ["shop:1"; 2]);
}

#[test]
fn cancelling_or_tampering_does_not_unblock() {
    let edited = job(JOB, ("EKIDEN_JOB", "true"));
    for n in 0..3 {
        let mut cluster = cluster();
        let applied = deploy(&mut cluster, vec![web("shop:1")]);
        let command = match n {
            0 => Command::Cancel { deployment: applied.deployment.unwrap() },
            1 => Command::RemoveApp { app: id(JOB), force: true },
            _ => Command::PutApps { apps: vec![(edited.clone(), Expect::Any)], force: true },
        };
        cluster.submit(command).unwrap();
        if n == 2 {
            exit(&mut cluster, JOB, 0);
        }
        cluster.settle();
        assert_eq!((images(&cluster, "/shop/web").len(), cluster.is_deploying()), (0, false), "case {n}");
        assert_ne!(outcome(&cluster, &applied), Some(Outcome::Succeeded), "case {n}");
    }
}

#[test]
fn job_from_an_earlier_cli_is_recognized_across_the_upgrade() {
    let pair = |tag: &str| {
        let mut web = image(app("/shop/web", 2), tag);
        let job = ReleaseCommand::Exec(vec!["./migrate".to_owned(), "up".to_owned()]).job(&web).unwrap();
        web.policy.dependencies = vec![PathId::parse(JOB).unwrap()];
        vec![web, job]
    };
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(Command::RaiseFormatVersion { format_version: 10 }).unwrap();
    deploy(&mut cluster, pair("shop:1"));
    exit(&mut cluster, JOB, 0);
    deploy(&mut cluster, pair("shop:2"));
    exit(&mut cluster, JOB, 1);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    cluster.crash(cluster.wanted("/shop/web")[0]);
    cluster.wait(60_000);
    assert_eq!(images(&cluster, "/shop/web"), ["shop:1"; 2]);

    cluster.put(pair("shop:3").remove(0)).unwrap();
    assert_eq!(images(&cluster, JOB), ["shop:3"]);
    assert_eq!(cluster.app(JOB).current.spec.run.args, ["up"]);
    exit(&mut cluster, JOB, 0);
    assert_eq!(images(&cluster, "/shop/web"), ["shop:3"; 2]);
}

#[test]
fn release_job_comes_and_goes_with_its_app_and_replaces_no_other() {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![app(JOB, 1)]);
    assert!(matches!(cluster.put(web("shop:1")), Err(Rejected::ReleaseCommand { .. })));
    cluster.submit(Command::RemoveApp { app: id(JOB), force: false }).unwrap();
    cluster.settle();

    deploy(&mut cluster, vec![web("shop:1")]);
    exit(&mut cluster, JOB, 0);
    let group = PathId::parse("/shop").unwrap();
    let update = GroupUpdate { id: group, apps: Some(vec![web("shop:1")]), groups: None, dependencies: None };
    cluster.submit(Command::PutGroup { update, absent: false, force: false }).unwrap();
    assert_eq!(n_runs(&cluster, JOB), 1, "a Marathon client does not list the job");
    cluster.submit(Command::RemoveApp { app: id("/shop/web"), force: false }).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary(JOB), "gone");
}

#[test]
fn dependency_on_a_failed_job_blocks_in_the_same_way() {
    let both = |tag: &str| {
        let mut api = image(app("/api", 1), tag);
        api.policy.dependencies = vec![PathId::parse("/migrate").unwrap()];
        vec![api, image(job("/migrate", ("EKIDEN_JOB", "true")), "flyway:10")]
    };
    let mut cluster = cluster();
    for (code, expect) in [(1, 0), (1, 0), (0, 1)] {
        deploy(&mut cluster, both("api:1"));
        exit(&mut cluster, "/migrate", code);
        assert_eq!(cluster.wanted("/api").len(), expect);
    }
}

#[test]
fn release_of_a_newer_image_does_not_unblock_an_older_one() {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![web("shop:1"), worker("shop:1")]);
    let newer = cluster.submit(Command::PutApps { apps: vec![(web("shop:2"), Expect::Any)], force: true }).unwrap();
    exit(&mut cluster, JOB, 0);
    assert_eq!((images(&cluster, "/shop/web").len(), images(&cluster, "/shop/worker").len()), (2, 0));
    assert_eq!(outcome(&cluster, &newer), Some(Outcome::Succeeded));
}
