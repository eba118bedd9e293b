//! A dry run predicts what the real change does.

use crate::support::{Cluster, app, id, image, upgrade};
use cluster::dry_run::prediction::{AppPrediction, DryRunResult, Warning, predict};
use cluster::*;

fn put(spec: AppSpec) -> Command {
    Command::PutApps { apps: vec![(spec, Expect::Any)], force: false }
}

fn run_dry(cluster: &Cluster, command: Command) -> DryRunResult {
    let before = cluster.state.clone();
    let seen = predict(&cluster.state, Principal::anonymous("10.0.0.1"), command, ClusterTime(cluster.now)).unwrap();
    assert_eq!(cluster.state, before, "the dry run changes nothing");
    seen
}

/// Returns the numbers of instances started, stopped and kept, and the batch size.
fn figures(it: &AppPrediction) -> (u32, u32, u32, u32) {
    (it.starts.values().sum(), it.stops, it.stays, it.max_concurrent)
}

#[test]
fn identical_definition_is_unchanged() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    assert_eq!(run_dry(&cluster, put(app("/web", 2))), DryRunResult::default());
}

#[test]
fn dry_run_matches_real_update() {
    for (min_health, max_over, max_concurrent) in [(100, 50, 2), (50, 0, 2), (0, 0, 4), (100, 100, 4)] {
        let mut cluster = Cluster::with_nodes(4);
        cluster.put(upgrade(app("/web", 4), min_health, max_over)).unwrap();
        cluster.settle();
        let update = image(upgrade(app("/web", 4), min_health, max_over), "web:2");
        let seen = run_dry(&cluster, put(update.clone()));
        assert_eq!(seen.waiting, [""; 0]);
        assert_eq!(figures(&seen.apps[0]), (4, 4, 0, max_concurrent), "{min_health} {max_over}");
        let images = |it: &Option<std::sync::Arc<AppVersion>>| it.as_ref().unwrap().spec.run.image.clone();
        assert_eq!(
            (images(&seen.apps[0].before), images(&seen.apps[0].after)),
            ("web:1".to_owned(), "web:2".to_owned())
        );

        cluster.put(update).unwrap();
        cluster.settle();
        let mut on = std::collections::BTreeMap::new();
        for it in cluster.wanted("/web") {
            *on.entry(cluster.state.instance(it).unwrap().node.clone()).or_insert(0) += 1;
        }
        assert_eq!(seen.apps[0].starts, on, "they start where the dry run predicted");
    }
}

#[test]
fn reports_what_would_wait_and_why() {
    let mut cluster = Cluster::with_nodes(2);
    let mut large = app("/large", 3);
    large.run.resources.memory_bytes = 5 << 30;
    let seen = run_dry(&cluster, put(large.clone()));
    assert_eq!(figures(&seen.apps[0]), (2, 0, 0, 2));
    assert!(
        seen.waiting[0].contains("/large: needs 1 more instance; no eligible node: 2 nodes lack free memory"),
        "{:?}",
        seen.waiting
    );

    // An app that must keep all instances healthy, with no capacity for one more.
    large.instances = 2;
    cluster.put(large.clone()).unwrap();
    cluster.settle();
    let seen = run_dry(&cluster, put(upgrade(image(large.clone(), "web:2"), 100, 0)));
    assert_eq!(figures(&seen.apps[0]), (0, 0, 2, 0));
    assert!(seen.waiting.iter().any(|it| it.contains("no eligible node")), "{:?}", seen.waiting);
    let seen = run_dry(&cluster, put(upgrade(image(large, "web:2"), 50, 0)));
    assert_eq!((figures(&seen.apps[0]), seen.waiting.len()), ((2, 2, 0, 1), 0));
}

#[test]
fn predicts_order_scaling_and_removal() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(app("/pay/db", 1)).unwrap();
    cluster.settle();
    let mut web = app("/web", 1);
    web.policy.dependencies = vec![PathId::parse("/pay").unwrap()];
    let apps = vec![(web, Expect::Any), (image(app("/pay/db", 1), "db:2"), Expect::Any)];
    let seen = run_dry(&cluster, Command::PutApps { apps, force: false });
    let turns: Vec<_> = seen.apps.iter().map(|it| (it.app.as_str(), it.step, it.before.is_some())).collect();
    assert_eq!(turns, [("/pay/db", 1, true), ("/web", 2, false)]);

    let seen = run_dry(&cluster, put(app("/pay/db", 3)));
    assert_eq!(figures(&seen.apps[0]), (2, 0, 1, 2));
    let seen = run_dry(&cluster, Command::RemoveApp { app: id("/pay/db"), force: false });
    assert_eq!((figures(&seen.apps[0]), &seen.apps[0].after), ((0, 1, 0, 0), &None));
    let refused = Command::RemoveApp { app: id("/nowhere"), force: false };
    let refused = predict(&cluster.state, Principal::Leader, refused, ClusterTime(cluster.now)).unwrap_err();
    assert_eq!(refused, Rejected::NoApp { app: id("/nowhere") });
}

#[test]
fn warns_about_risky_definitions() {
    let cluster = Cluster::with_nodes(1);
    let odd = |spec: AppSpec| run_dry(&cluster, put(spec)).apps[0].warnings.clone();
    let mutable = |image: &str| Warning::MutableImage { image: image.to_owned() };
    assert_eq!(odd(app("/web", 2)), []);
    let mut bare = image(app("/web", 1), "host:5000/web");
    bare.policy.health_checks.clear();
    assert_eq!(odd(bare), [mutable("host:5000/web"), Warning::NoHealthCheck]);
    assert_eq!(odd(image(app("/web", 2), "web:latest")), [mutable("web:latest")]);
    assert_eq!(odd(image(app("/web", 2), "web@sha256:0123")), []);
}

#[test]
fn warns_of_downtime_only_if_the_only_instance_stops_first() {
    let mut cluster = Cluster::with_nodes(1);
    let stops_first = || upgrade(app("/web", 1), 0, 0);
    cluster.put(app("/web", 1)).unwrap();
    cluster.settle();
    for (spec, expect) in [
        (stops_first(), vec![]),
        (image(app("/web", 1), "web:2"), vec![]),
        (image(stops_first(), "web:2"), vec![Warning::OneInstance]),
    ] {
        assert_eq!(run_dry(&cluster, put(spec)).apps[0].warnings, expect);
    }
}
