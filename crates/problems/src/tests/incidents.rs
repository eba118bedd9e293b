//! Causes and effects, holds, unknown facts, scopes and mutes.

use super::{DB, causes};
use crate::testing::{Scenario, scenario};
use crate::{Findings, Kind, Problem, Subject, Tracker};
use cluster::Command;
use cluster::recovery::BackupSearch;
use model::{MutedProblem, NodeId, PathId};
use std::sync::Arc;

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

/// Loses `n3`, which has a server, the edge and a volume.
fn dead_host() -> Scenario {
    let mut cluster = scenario(Kind::GatewayDown);
    cluster.seen.servers = scenario(Kind::ServerUnreachable).seen.servers;
    let mut spec = Scenario::resident(DB);
    let (field, value) = ("hostname".to_owned(), Some("n3".to_owned()));
    spec.policy.constraints.push(model::Constraint { field, operator: model::Operator::Cluster, value });
    cluster.run(spec, &[]);
    cluster.run(Scenario::spec("/blog/web", 6), &[]);
    cluster.lose(&NodeId::new("n3"));
    cluster
}

#[test]
fn a_dead_host_is_one_problem() {
    let list = dead_host().track(&mut Tracker::default());
    assert_eq!(causes(list.whole()), ["node-lost:n3"]);
    let effects: Vec<_> = list.whole().problems[0].effects.iter().map(|effect| effect.code.as_str()).collect();
    for code in
        ["server-unreachable", "quorum-at-limit", "gateway-down", "data-unreachable", "app-down", "app-degraded"]
    {
        assert!(effects.contains(&code), "{code} is not among {effects:?}");
    }
}

#[test]
fn a_scope_has_its_own_effects_and_nothing_else() {
    let list = dead_host().list();
    let blog = list.within(&path("/blog"));
    assert_eq!(causes(&blog), ["app-degraded:/blog/web"]);
    let everything = format!("{blog:?}");
    assert!(!everything.contains("/shop") && !everything.contains("8080"), "{everything}");
    assert!(list.within(&path("/blo")).problems.is_empty());
    let filtered = list.about(&PathId::root(), &path("/blog"));
    assert_eq!(causes(&filtered), ["node-lost:n3"]);
    assert!(filtered.all().all(|problem| !problem.key.contains("/shop")));
}

#[test]
fn effects_get_time_to_recover_after_their_cause() {
    let (mut cluster, mut tracker) = (dead_host(), Tracker::default());
    cluster.track(&mut tracker);
    cluster.wait_s(100);
    cluster.track(&mut tracker);
    cluster.register(3, &[]);
    cluster.settle();
    let list = cluster.track(&mut tracker);
    assert!(causes(list.whole()).is_empty(), "{list:?}");
    assert!(list.is_resolved("node-lost:n3") && !list.is_resolved("gateway-down:n3"));
    cluster.wait_s(20);
    assert_eq!(causes(cluster.track(&mut tracker).whole()), ["gateway-down:n3", "server-unreachable:10.0.0.3:8080"]);
}

#[test]
fn a_condition_must_hold_without_interruption() {
    let (mut cluster, mut tracker) = (scenario(Kind::GatewayDown), Tracker::default());
    for (is_connected, is_listed) in
        [(false, false), (false, false), (true, false), (false, false), (false, false), (false, true)]
    {
        cluster.seen.gateways.connected = is_connected.then_some((3, Vec::new())).into_iter().collect();
        assert_eq!(causes(cluster.track(&mut tracker).whole()).len(), usize::from(is_listed));
        cluster.wait_s(10);
    }
}

#[test]
fn neither_a_new_leader_nor_a_stale_observation_resolves_a_problem() {
    const KEY: &str = "server-disk-low:10.0.0.1:8080";
    let (mut cluster, mut tracker) = (Scenario::healthy(), Tracker::default());
    assert!(!cluster.track(&mut tracker).is_resolved(KEY));
    cluster.wait_s(30);
    assert!(cluster.track(&mut tracker).is_resolved(KEY));
    cluster.now = cluster.now.plus_ms(61_000);
    assert!(!cluster.track(&mut tracker).is_resolved(KEY));
    cluster.now = cluster.now.plus_ms(20_000);
    let list = cluster.track(&mut tracker);
    assert!(list.whole().not_checked.iter().any(|entry| entry.check == "disks"), "{list:?}");
    assert!(!list.whole().passed.contains_key("disks"));
}

#[test]
fn no_fix_can_lose_data_while_the_backups_are_unknown() {
    let n_destructive = |cluster: &Scenario| {
        let list = cluster.list();
        let fixes = list.whole().all().flat_map(|problem| &problem.fixes);
        fixes.filter(|fix| fix.can_lose_data || fix.description.contains("data clear")).count()
    };
    let searched = scenario(Kind::DataUnreachable);
    assert_eq!(n_destructive(&searched), 2, "removing the node, and starting empty");
    let (mut stale, mut unread, mut unsearched) = (searched.clone(), searched.clone(), searched);
    stale.wait_s(301);
    unread.seen.backup_search.as_mut().unwrap().value = Arc::new((vec![path(DB)], BackupSearch::default()));
    unsearched.seen.backup_search = None;
    assert_eq!([&stale, &unread, &unsearched].map(n_destructive), [0; 3]);
}

#[test]
fn a_mute_covers_effects_until_it_expires() {
    let mut cluster = dead_host();
    let problem = MutedProblem { code: "node-lost".to_owned(), subject: "n3".to_owned() };
    cluster.submit(Command::Mute { problem, until: cluster.state.time().plus_ms(10_000), reason: "repair".to_owned() });
    let list = cluster.list();
    assert!(list.whole().all().all(|problem| !problem.needs_attention()) && !list.is_resolved("node-lost:n3"));
    cluster.wait_s(10);
    assert_eq!(causes(cluster.list().whole()), ["node-lost:n3"]);
    assert!(cluster.list().whole().mutes.is_empty());
}

#[test]
fn the_mute_of_an_app_does_not_cover_another_group() {
    let (mut cluster, mut spec) = (scenario(Kind::AppDown), Scenario::spec("/blog/web", 1));
    spec.policy.dependencies.push(path("/shop/web"));
    cluster.run(spec, &[]);
    cluster.report_health(cluster.instance("/blog/web").0, model::Health::Unhealthy);
    assert_eq!(causes(cluster.list().whole()), ["app-down:/shop/web"]);
    let problem = MutedProblem { code: "app-down".to_owned(), subject: "/shop/web".to_owned() };
    cluster.submit(Command::Mute { problem, until: cluster.state.time().plus_ms(10_000), reason: "known".to_owned() });
    assert_eq!(causes(cluster.list().whole()), ["app-down:/blog/web"]);
}

#[test]
fn a_scope_sees_the_problems_that_endanger_its_apps_without_an_effect() {
    for kind in [Kind::ManyNodesSilent, Kind::ClusterRestoring, Kind::VolumeDiskNearlyFull] {
        let list = scenario(kind).list();
        assert_eq!(["/shop", "/blog"].map(|scope| causes(&list.within(&path(scope))).len()), [1, 0], "{kind:?}");
    }
}

#[test]
fn problems_that_cause_each_other_are_both_listed() {
    let (cluster, mut found) = (Scenario::healthy(), Findings::default());
    for (kind, cause) in [(Kind::AppDown, Kind::AppWaiting), (Kind::AppWaiting, Kind::AppDown)] {
        found.add(Problem::new(kind, Subject::Cluster, "it fails").caused_by(cause, Subject::Cluster));
    }
    assert_eq!(causes(Tracker::default().update(&cluster.state, &found, cluster.now).whole()).len(), 2);
}

#[test]
fn five_servers_tolerate_another_failure() {
    let mut cluster = Scenario::healthy();
    cluster.observe_servers(5, |server| (server.status, server.state) = ("unreachable".to_owned(), None));
    assert_eq!(cluster.list().whole().all().map(|problem| &problem.code).collect::<Vec<_>>(), ["server-unreachable"]);
}

#[test]
fn a_gateway_impairs_only_the_apps_on_its_node_in_a_cluster_of_any_size() {
    for n_nodes in [3, 12] {
        let mut cluster = Scenario::with_nodes(n_nodes);
        for (app, node) in [("/near", "n1"), ("/far", "n2")] {
            let (mut spec, field, value) = (Scenario::spec(app, 1), "hostname".to_owned(), Some(node.to_owned()));
            spec.policy.constraints.push(model::Constraint { field, operator: model::Operator::Cluster, value });
            cluster.run(spec, &[]);
        }
        cluster.gateway_outcomes(1);
        cluster.seen.gateways.connected.remove(&1);
        let keys: Vec<_> = cluster.list().whole().all().map(|problem| problem.key.clone()).collect();
        assert_eq!(keys, ["gateway-down:n1", "route-impaired:/near"]);
    }
}
