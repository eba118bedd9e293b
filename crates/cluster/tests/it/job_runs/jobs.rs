//! Jobs: run by deployments and by schedules, never twice at once, and what becomes of who waits for them.

use crate::support::{Cluster, app, id, image};
use cluster::dry_run::evacuation;
use cluster::scheduling::status;
use cluster::*;
use model::protocol::Seen;

const MINUTE_MS: u64 = 60_000;

/// A job with these labels besides.
fn job(name: &str, labels: &[(&str, &str)]) -> AppSpec {
    let mut spec = testing::app(name, 0);
    let labels = labels.iter().chain([&(JOB_LABEL, "true")]);
    spec.policy.labels = labels.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    spec
}

/// The one instance that a job has now.
fn instance(cluster: &Cluster, job: &str) -> InstanceId {
    let [one] = cluster.wanted(job)[..] else { panic!("{job} has {}", cluster.picture(job)) };
    one
}

/// A job's instance runs, and ends with this exit code.
fn end(cluster: &mut Cluster, job: &str, exit_code: i64) {
    let one = instance(cluster, job);
    cluster.obey(Health::Healthy);
    let kind = if exit_code == 0 { EndKind::Finished } else { EndKind::Failed };
    let end = End { kind, exit_code: Some(exit_code), message: format!("exit code {exit_code}") };
    cluster.see(one, Seen::Ended(end));
    cluster.obey(Health::Healthy);
}

/// The runs of a job that have ended, each as `why: how`.
fn past(cluster: &Cluster, job: &str) -> Vec<String> {
    let runs = cluster.app(job).runs.as_ref().unwrap();
    let cause = |it: &Run| match it.cause {
        RunCause::Deployed(_) => "deployed",
        RunCause::Scheduled(_) => "scheduled",
    };
    runs.past.iter().map(|it| format!("{} {:?}", cause(it), it.end.as_ref().unwrap().outcome).to_lowercase()).collect()
}

fn word(cluster: &Cluster, app: &str) -> &'static str {
    status::of(&cluster.state, cluster.app(app), Moment(cluster.now)).word.name()
}

fn outcome(cluster: &Cluster, of: &Applied) -> Option<Outcome> {
    cluster.state.deployment(of.deployment.unwrap()).unwrap().outcome.clone()
}

#[test]
fn it_runs_once_for_each_deployment_that_changes_it() {
    let mut cluster = Cluster::with_nodes(2);
    let first = cluster.put(job("/migrate", &[])).unwrap();
    assert_eq!(outcome(&cluster, &first), None, "its deployment waits for its end");
    end(&mut cluster, "/migrate", 0);
    assert_eq!(outcome(&cluster, &first), Some(Outcome::Succeeded));
    assert_eq!((cluster.picture("/migrate"), word(&cluster, "/migrate")), (String::new(), "idle"));

    // The same once more, and another label, change nothing that runs.
    for spec in [job("/migrate", &[]), job("/migrate", &[("team", "pay")])] {
        let applied = cluster.put(spec).unwrap();
        assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded));
        assert_eq!(cluster.picture("/migrate"), "");
    }

    cluster.put(image(job("/migrate", &[("team", "pay")]), "web:2")).unwrap();
    end(&mut cluster, "/migrate", 0);
    cluster.ask(Command::RestartApp { app: id("/migrate"), force: false }).unwrap();
    end(&mut cluster, "/migrate", 0);
    assert_eq!(past(&cluster, "/migrate"), ["deployed succeeded"; 3]);
}

#[test]
fn who_depends_on_it_comes_after_it_or_not_at_all() {
    let mut cluster = Cluster::with_nodes(2);
    let both = |tag: &str| {
        let (mut api, migrate) = (image(app("/api", 2), tag), image(job("/migrate", &[]), tag));
        api.policy.dependencies = vec![PathId::parse("/migrate").unwrap()];
        Command::PutApps { apps: vec![(api, Expect::Any), (migrate, Expect::Any)], force: false }
    };
    cluster.ask(both("web:1")).unwrap();
    assert_eq!(cluster.picture("/api"), "");
    end(&mut cluster, "/migrate", 0);
    cluster.settle();
    assert_eq!(cluster.picture("/api"), "2 new healthy");

    let second = cluster.ask(both("web:2")).unwrap();
    end(&mut cluster, "/migrate", 3);
    let Some(Outcome::Failed { reason, rolled_back_by: None }) = outcome(&cluster, &second) else {
        panic!("it goes on without what it needs: {:?}", outcome(&cluster, &second))
    };
    assert_eq!(reason, "run 2 of job /migrate failed: exit code 3");
    cluster.settle();
    let there = cluster.wanted("/api").into_iter().map(|it| cluster.state.instance(it).unwrap().version);
    assert!(
        there.into_iter().all(|it| cluster.app("/api").versions[&it].spec.run.image == "web:1"),
        "nothing is replaced"
    );
    assert_eq!(word(&cluster, "/migrate"), "failed");
    let failure = &cluster.state.deployment(second.deployment.unwrap()).unwrap().failures[&id("/migrate")];
    assert_eq!(failure.exit_code, Some(3), "the deployment knows how");
}

#[test]
fn what_it_did_is_not_undone_by_running_what_it_was() {
    let mut cluster = Cluster::with_nodes(1);
    let rolled_back = |it: &str| image(job("/migrate", &[(apply::ROLLBACK_LABEL, "true")]), it);
    cluster.put(rolled_back("web:1")).unwrap();
    end(&mut cluster, "/migrate", 0);
    let second = cluster.put(rolled_back("web:2")).unwrap();
    end(&mut cluster, "/migrate", 1);
    cluster.settle();
    assert!(matches!(outcome(&cluster, &second), Some(Outcome::Failed { rolled_back_by: Some(_), .. })));
    assert_eq!(cluster.app("/migrate").current.spec.run.image, "web:1");
    assert_eq!(past(&cluster, "/migrate"), ["deployed succeeded", "deployed failed"]);
    assert!(!cluster.is_deploying());
}

#[test]
fn a_schedule_has_it_run_once_each_time() {
    let mut cluster = Cluster::with_nodes(2);
    let applied = cluster.put(job("/tidy", &[(SCHEDULE_LABEL, "*/10 * * * *")])).unwrap();
    assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded), "it does not run now");
    assert_eq!((cluster.picture("/tidy"), word(&cluster, "/tidy")), (String::new(), "idle"));
    cluster.wait(9 * MINUTE_MS);
    assert_eq!(cluster.picture("/tidy"), "");
    cluster.wait(MINUTE_MS);
    assert_eq!(cluster.picture("/tidy"), "1 new staging");

    // Other leaders know what was begun.
    for _ in 0..3 {
        cluster = Cluster::going_on(cluster.state);
    }
    end(&mut cluster, "/tidy", 0);
    cluster.wait(MINUTE_MS);
    assert_eq!(past(&cluster, "/tidy"), ["scheduled succeeded"]);

    // Nobody led when it was time.
    cluster.now += 9 * MINUTE_MS + 2_000;
    cluster = Cluster::going_on(cluster.state.clone()).at(cluster.now);
    cluster.obey(Health::Healthy);

    // While one is under way no other begins; and another definition waits for the next time.
    cluster.wait(10 * MINUTE_MS);
    let one = instance(&cluster, "/tidy");
    cluster.put(image(job("/tidy", &[(SCHEDULE_LABEL, "*/10 * * * *")]), "web:2")).unwrap();
    assert!(!cluster.is_deploying());
    assert_eq!(instance(&cluster, "/tidy"), one);
    end(&mut cluster, "/tidy", 1);
    assert_eq!(past(&cluster, "/tidy"), ["scheduled succeeded", "scheduled skipped", "scheduled failed"]);
    assert_eq!((cluster.picture("/tidy"), word(&cluster, "/tidy")), (String::new(), "failed"));

    // Somebody has it run now.
    let by_hand = cluster.ask(Command::RestartApp { app: id("/tidy"), force: false }).unwrap();
    end(&mut cluster, "/tidy", 0);
    assert_eq!(outcome(&cluster, &by_hand), Some(Outcome::Succeeded));

    // Suspended, it is never time.
    let scaling = Scaling { app: id("/tidy"), instances: 0, expect: Expect::Any };
    cluster.ask(Command::ScaleApps { apps: vec![scaling], force: false }).unwrap();
    cluster.wait(60 * MINUTE_MS);
    assert_eq!((cluster.picture("/tidy"), word(&cluster, "/tidy")), (String::new(), "suspended"));
}

#[test]
fn it_is_tried_as_often_as_it_says_and_never_twice_at_once() {
    let mut cluster = Cluster::with_nodes(2);
    let applied = cluster.put(job("/load", &[(ATTEMPTS_LABEL, "3"), (TIMEOUT_LABEL, "600")])).unwrap();
    end(&mut cluster, "/load", 1);
    assert_eq!((cluster.picture("/load"), word(&cluster, "/load")), (String::new(), "delayed"));
    cluster.wait(MINUTE_MS);

    // What could not be started has done nothing, and does not count.
    let one = instance(&cluster, "/load");
    let end_of = |kind| End { kind, exit_code: None, message: "no such image".to_owned() };
    cluster.see(one, Seen::Ended(end_of(EndKind::NotStarted)));
    cluster.obey(Health::Healthy);
    cluster.wait(MINUTE_MS);

    // It takes too long: it has ended before another begins.
    cluster.obey(Health::Healthy);
    cluster.wait(600_000);
    assert_eq!(cluster.picture("/load"), "1 new stopping");
    cluster.obey(Health::Healthy);
    cluster.wait(MINUTE_MS);

    // Its node is lost: nobody knows whether it ended, and that was the last try.
    let node = cluster.state.instance(instance(&cluster, "/load")).unwrap().node.clone();
    cluster.obey(Health::Healthy);
    cluster.ask(Command::Lose { node }).unwrap();
    let Some(Outcome::Failed { reason, .. }) = outcome(&cluster, &applied) else { panic!("it is still tried") };
    assert!(reason.starts_with("run 1 of job /load failed: node n"), "{reason}");
    assert_eq!((cluster.wanted("/load"), past(&cluster, "/load")), (Vec::new(), vec!["deployed failed".to_owned()]));
}

#[test]
fn it_runs_for_longer_than_a_deployment_may_stand_still() {
    let mut cluster = Cluster::with_nodes(1);
    let applied = cluster.put(job("/import", &[(apply::DEADLINE_LABEL, "60")])).unwrap();
    cluster.obey(Health::Healthy);
    cluster.wait(60 * MINUTE_MS);
    assert_eq!(outcome(&cluster, &applied), None);
    end(&mut cluster, "/import", 0);
    assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded));

    // One that cannot be placed is given up as any other.
    let mut huge = job("/huge", &[(apply::DEADLINE_LABEL, "60")]);
    huge.run.resources.cpu_milli = 1_000_000;
    let applied = cluster.put(huge).unwrap();
    cluster.wait(2 * MINUTE_MS);
    assert!(matches!(outcome(&cluster, &applied), Some(Outcome::Failed { .. })));
    assert!(cluster.app("/huge").run().is_none(), "and is not run later, when nobody waits for it");
}

#[test]
fn whoever_kills_it_or_its_deployment_ends_the_run() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(job("/a", &[])).unwrap();
    let kill = |it| Command::Kill { instances: vec![it], scale: false, force: false, wipe: false };
    cluster.obey(Health::Healthy);
    cluster.ask(kill(instance(&cluster, "/a"))).unwrap();
    cluster.settle();
    assert_eq!((cluster.picture("/a"), past(&cluster, "/a")), (String::new(), vec!["deployed stopped".to_owned()]));
    assert!(!cluster.is_deploying());

    let applied = cluster.ask(Command::RestartApp { app: id("/a"), force: false }).unwrap();
    cluster.obey(Health::Healthy);
    cluster.ask(Command::Cancel { deployment: applied.deployment.unwrap() }).unwrap();
    cluster.settle();
    assert_eq!((cluster.picture("/a"), past(&cluster, "/a")), (String::new(), vec!["deployed stopped".to_owned(); 2]));

    // Another one takes its place.
    cluster.ask(Command::RestartApp { app: id("/a"), force: false }).unwrap();
    cluster.obey(Health::Healthy);
    let before = instance(&cluster, "/a");
    let restart = cluster.ask(Command::RestartApp { app: id("/a"), force: true }).unwrap();
    assert_eq!(cluster.picture("/a"), "1 new stopping", "the one before ends first");
    cluster.obey(Health::Healthy);
    assert_ne!(instance(&cluster, "/a"), before);
    end(&mut cluster, "/a", 0);
    assert_eq!(outcome(&cluster, &restart), Some(Outcome::Succeeded));
}

#[test]
fn an_app_becomes_a_job_and_a_job_an_app() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 3)).unwrap();
    cluster.settle();
    cluster.put(job("/web", &[])).unwrap();
    cluster.obey(Health::Healthy);
    end(&mut cluster, "/web", 0);
    cluster.settle();
    assert_eq!((cluster.picture("/web"), cluster.is_deploying()), (String::new(), false));
    cluster.put(app("/web", 3)).unwrap();
    cluster.settle();
    assert_eq!(cluster.picture("/web"), "3 new healthy");
    assert_eq!(word(&cluster, "/web"), "running");

    // It stops being a job in the middle of a run: when it is one again, nobody goes on with that.
    cluster.put(image(job("/web", &[]), "web:2")).unwrap();
    cluster.settle();
    assert!(cluster.app("/web").run().is_some());
    cluster.ask(Command::PutApps { apps: vec![(app("/web", 3), Expect::Any)], force: true }).unwrap();
    cluster.settle();
    cluster.put(job("/web", &[(SCHEDULE_LABEL, "@daily")])).unwrap();
    cluster.settle();
    assert_eq!((cluster.picture("/web"), cluster.app("/web").run()), (String::new(), None));
}

#[test]
fn a_drained_node_is_left_when_it_has_ended() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(job("/import", &[])).unwrap();
    cluster.obey(Health::Healthy);
    let one = instance(&cluster, "/import");
    let node = cluster.state.instance(one).unwrap().node.clone();
    let said = evacuation::evacuate(&cluster.state, &node, Moment(cluster.now)).unwrap();
    assert!(matches!(said.stays[0].why, evacuation::Why::Job), "{said:?}");
    let terms = CordonTerms { drains: true, ..CordonTerms::default() };
    cluster.ask(Command::Cordon { node, terms: Some(terms) }).unwrap();
    cluster.wait(MINUTE_MS);
    assert_eq!(instance(&cluster, "/import"), one);
    end(&mut cluster, "/import", 0);
    assert_eq!(past(&cluster, "/import"), ["deployed succeeded"]);
}

#[test]
fn it_stays_alone_when_its_group_is_scaled() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(job("/pay/tidy", &[])).unwrap();
    end(&mut cluster, "/pay/tidy", 0);
    let twice = || Command::ScaleGroup { group: PathId::parse("/pay").unwrap(), factor_ppm: 2_000_000, force: true };
    // What an earlier program wrote is read as that one read it.
    for (level, expect) in [(6, 2), (7, 1)] {
        cluster.ask(Command::Raise { level }).unwrap();
        cluster.ask(twice()).unwrap();
        assert_eq!(cluster.app("/pay/tidy").current.spec.instances, expect, "at level {level}");
    }
}
