//! Run policies: what they reject and allow.

use crate::support::{Cluster, app, image};
use cluster::*;

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn set(group: &str, policy: RunPolicy) -> Command {
    Command::SetRunPolicy { path: path(group), policy: Some(Box::new(policy)) }
}

fn only(registry: &str) -> RunPolicy {
    RunPolicy { registries: Some([registry.to_owned()].into()), ..RunPolicy::default() }
}

fn rules(result: Result<Applied, Rejected>) -> Vec<&'static str> {
    match result {
        Ok(_) => Vec::new(),
        Err(Rejected::PolicyViolations(all)) => all.iter().map(|it| it.rule).collect(),
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn policies_apply_to_changes_but_not_to_running_versions() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/pay/api", 1)).unwrap();
    cluster.settle();
    cluster.submit(set("/pay", only("registry.example"))).unwrap();
    cluster.submit(set("/", RunPolicy { digests: true, ..RunPolicy::default() })).unwrap();
    assert_eq!(rules(cluster.put(app("/pay/web", 1))), ["registries", "digests"]);
    assert_eq!(rules(cluster.put(app("/payroll/web", 1))), ["digests"], "a shared name prefix is a different group");
    assert_eq!(rules(cluster.put(app("/pay/api", 2))), [""; 0], "scaling is allowed");
    let changed = image(app("/pay/api", 2), "nginx:9");
    assert_eq!(rules(cluster.put(changed)), ["registries", "digests"]);
    let good = image(app("/pay/web", 1), "registry.example/web@sha256:00");
    assert_eq!(rules(cluster.put(good)), [""; 0]);
    cluster.submit(Command::SetRunPolicy { path: path("/pay"), policy: None }).unwrap();
    let gone = cluster.submit(Command::SetRunPolicy { path: path("/pay"), policy: None });
    assert_eq!(gone.unwrap_err(), Rejected::NoRunPolicy { path: path("/pay") });
}

#[test]
fn quota_covers_the_group_and_names_largest_apps() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/pay/api", 3)).unwrap();
    let quota = Quota { instances: Some(4), ..Quota::default() };
    cluster.submit(set("/pay", RunPolicy { quota, ..RunPolicy::default() })).unwrap();
    let refused = cluster.put(app("/pay/web", 2)).unwrap_err();
    assert!(refused.to_string().contains("/pay/api 3, /pay/web 2"), "{refused}");
    cluster.put(app("/pay/web", 1)).unwrap();
    let scale = |instances| Command::ScaleApps {
        apps: vec![Scaling { app: AppId::parse("/pay/api").unwrap(), instances, expect: Expect::Any }],
        force: true,
    };
    assert_eq!(rules(cluster.submit(scale(4))), ["instances"]);
    cluster.submit(scale(2)).unwrap();
    // A group that is over its quota may still scale down.
    let quota = Quota { instances: Some(1), ..Quota::default() };
    cluster.submit(set("/pay", RunPolicy { quota, ..RunPolicy::default() })).unwrap();
    cluster.submit(scale(1)).unwrap();
    assert_eq!(rules(cluster.submit(scale(2))), ["instances"]);
}

#[test]
fn build_may_read_only_the_images_that_an_app_may_run() {
    let mut cluster = Cluster::with_nodes(0);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    let mut job = image(app("/pay/run-1/build", 1), BUILDER_IMAGE);
    let refusal = |cluster: &Cluster, job: &AppSpec, image: &str| {
        cluster.state.build_refusal(job, &[image.to_owned()].into()).unwrap_or_default()
    };
    assert!(refusal(&cluster, &job, "a").contains("not the job of a build"));
    (job.policy.settings.job, job.policy.settings.job_stdin) = (true.into(), true.into());
    cluster.submit(set("/", RunPolicy { digests: true, ..RunPolicy::default() })).unwrap();
    assert_eq!(rules(cluster.put(job.clone())), [""; 0]);
    cluster.submit(set("/pay", only("registry.example"))).unwrap();
    let allowed = "registry.example/base@sha256:00";
    assert_eq!(refusal(&cluster, &job, allowed), "");
    for (image, reason) in [
        ("registry.example/base:1", "no digest"),
        ("base@sha256:00", "is from"),
        ("ekiden.localhost/a:1", "no registry"),
    ] {
        assert!(refusal(&cluster, &job, image).contains(reason), "{image}");
    }
    job.run.user = Some("nobody".to_owned());
    cluster.submit(set("/pay", RunPolicy { no_root: true, ..RunPolicy::default() })).unwrap();
    assert!(refusal(&cluster, &job, allowed).contains("as root"));
}
