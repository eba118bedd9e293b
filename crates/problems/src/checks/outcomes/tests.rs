//! Each fault is one problem, and planned changes are none.

use crate::testing::{Scenario, scenario};
use crate::{Kind, List, Tracker};
use model::NodeId;
use model::outcomes::RequestFault;

/// Returns the code of each cause that needs attention, followed by those of its effects.
fn codes(list: &List) -> Vec<Vec<&str>> {
    let causes = list.whole().problems.iter().filter(|cause| cause.needs_attention());
    causes.map(|cause| cause.with_effects().map(|problem| problem.code.as_str()).collect()).collect()
}

#[test]
fn a_full_disk_explains_its_database_and_the_apps_that_use_it() {
    let mut cluster = scenario(Kind::VolumeDiskUnwritable);
    cluster.refuse_connections();
    cluster.fail_requests(None, RequestFault::ErrorStatus);
    let expected = ["volume-disk-unwritable", "database-refusing", "volume-unwritable", "requests-failing"];
    assert_eq!(codes(&cluster.list()), [expected]);
}

#[test]
fn a_stale_report_is_neither_a_problem_nor_its_resolution() {
    let mut cluster = scenario(Kind::VolumeDiskUnwritable);
    let key = cluster.list().whole().problems[0].key.clone();
    cluster.seen.outcomes.agents.values_mut().for_each(|report| report.age_ms = 60_000);
    let list = cluster.list();
    assert!(codes(&list).is_empty());
    assert!(!list.is_resolved(&key));
    assert!(list.whole().not_checked.iter().any(|entry| entry.codes == ["volume-disk-unwritable"]));
}

#[test]
fn a_store_that_several_nodes_cannot_read_is_one_problem() {
    assert_eq!(codes(&scenario(Kind::StoreUnreadable).list()), [["store-unreadable"]]);
}

#[test]
fn a_firewall_between_all_nodes_is_one_problem_and_hides_no_error_of_an_app() {
    let mut cluster = Scenario::healthy();
    for (source, target) in [(1, "n2"), (2, "n3"), (3, "n1"), (1, "n3")] {
        cluster.block_port(source, target, 4801);
    }
    let mut broken_app = cluster.clone();
    cluster.fail_requests(None, RequestFault::Unreachable);
    assert_eq!(codes(&cluster.list()), [["gateways-unreachable", "requests-failing"]]);
    assert!(cluster.list().whole().problems[0].message.contains("n1, n2 cannot reach the gateway on n3"));
    broken_app.fail_requests(None, RequestFault::ErrorStatus);
    assert_eq!(codes(&broken_app.list()), [["gateways-unreachable"], ["requests-failing"]]);
}

#[test]
fn the_firewall_is_not_blamed_for_a_silent_gateway_or_a_lost_node() {
    let mut cluster = scenario(Kind::GatewaysUnreachable);
    cluster.seen.outcomes.gateways.get_mut(&2).unwrap().age_ms = 8_000;
    assert_eq!(codes(&cluster.list()), [["gateway-down"]]);
    cluster.lose(&NodeId::new("n2"));
    assert_eq!(codes(&cluster.list()).iter().map(|codes| codes[0]).collect::<Vec<_>>(), ["node-lost"]);
}

#[test]
fn an_app_that_is_unhealthy_without_its_database_is_an_effect() {
    let mut cluster = Scenario::healthy();
    cluster.add_probed_database();
    cluster.report_health(cluster.instance("/shop/web").0, model::Health::Unhealthy);
    let mut refusing = cluster.clone();
    refusing.refuse_connections();
    assert_eq!(codes(&refusing.list()), [["database-refusing", "app-degraded"]]);
    let (_, node) = cluster.instance("/shop/db");
    cluster.block_port(1, node.as_str(), 4801);
    assert_eq!(codes(&cluster.list()), [["gateways-unreachable", "app-degraded"]]);
}

#[test]
fn one_failing_instance_is_named_with_the_command_that_replaces_it() {
    let mut cluster = Scenario::healthy();
    let (instance, _) = cluster.instance("/shop/web");
    cluster.fail_requests(Some(instance), RequestFault::NoResponse);
    let list = cluster.list();
    let problem = &list.whole().problems[0];
    assert!(problem.message.contains(&format!("instance {instance}")), "{}", problem.message);
    assert!(problem.fixes.iter().any(|fix| fix.command == Some(format!("ekiden task kill {instance}"))));
}

#[test]
fn requests_that_fail_while_a_database_is_deployed_are_no_problem() {
    let (mut cluster, mut tracker) = (Scenario::healthy(), Tracker::default());
    cluster.add_probed_database();
    let mut changed = Scenario::resident("/shop/db");
    changed.run.resources.cpu_milli += 1;
    cluster.put(changed);
    cluster.fail_requests(None, RequestFault::ErrorStatus);
    let mut is_listed_after_30_s = |cluster: &mut Scenario| {
        cluster.track(&mut tracker);
        cluster.wait_s(30);
        cluster.track(&mut tracker).whole().all().any(|problem| problem.code == "requests-failing")
    };
    assert!(!is_listed_after_30_s(&mut cluster));
    cluster.settle();
    cluster.gateway_outcomes(1).requests[0].quiet_ms = 30_000;
    assert!(!is_listed_after_30_s(&mut cluster), "no request has arrived since");
    cluster.gateway_outcomes(1).requests[0].quiet_ms = 0;
    assert!(is_listed_after_30_s(&mut cluster), "they still fail");
}

#[test]
fn an_app_on_a_lost_node_is_down_only_once_its_gateway_is_silent_too() {
    let mut cluster = scenario(Kind::AppUnchecked);
    for (age_ms, listed, absent) in [(0, "app-unchecked", "app-down"), (8_000, "app-down", "app-unchecked")] {
        cluster.seen.outcomes.gateways.values_mut().for_each(|report| report.age_ms = age_ms);
        let list = cluster.list();
        let [lost] = &codes(&list)[..] else { panic!("{list:?}") };
        assert!(lost[0] == "node-lost" && lost.contains(&listed) && !lost.contains(&absent), "{lost:?}");
    }
}

#[test]
fn an_unchecked_node_names_its_apps_within_the_callers_scope() {
    let mut cluster = Scenario::with_nodes(1);
    cluster.run(Scenario::resident("/shop/db"), &[]);
    cluster.run(Scenario::spec("/blog/web", 1), &[]);
    cluster.gateway_outcomes(1);
    cluster.seen.outcomes = model::outcomes::Outcomes::default();
    let unchecked = |scope: &str| -> Vec<String> {
        let list = cluster.list().within(&model::PathId::parse(scope).unwrap());
        list.not_checked.iter().map(|entry| format!("{} {}", entry.check, entry.apps.join(" "))).collect()
    };
    assert_eq!(unchecked("/"), ["routes /blog/web /shop/db", "store /shop/db", "volumes /shop/db"]);
    assert_eq!(unchecked("/blog"), ["routes /blog/web"]);
    assert!(unchecked("/other").is_empty());
}

#[test]
fn many_unchecked_gateways_are_one_entry() {
    let mut cluster = Scenario::with_nodes(40);
    cluster.gateway_outcomes(1);
    cluster.seen.outcomes.gateways.clear();
    let list = cluster.list();
    assert_eq!(list.whole().not_checked.iter().map(|entry| &entry.subject.id).collect::<Vec<_>>(), ["/"]);
}

#[test]
fn a_read_only_database_explains_the_errors_of_its_apps() {
    let mut cluster = scenario(Kind::DatabaseReadOnly);
    cluster.fail_requests(None, RequestFault::ErrorStatus);
    assert_eq!(codes(&cluster.list()), [["database-read-only", "requests-failing"]]);
}

#[test]
fn failed_calls_to_a_service_are_forgotten_on_a_node_that_its_callers_have_left() {
    let mut cluster = Scenario::healthy();
    let mut caller = Scenario::spec("/shop/caller", 1);
    caller.policy.dependencies = [model::PathId::parse("/shop/web").unwrap()].into();
    cluster.put(caller);
    cluster.settle();
    cluster.wait_s(600);
    let (_, callers_node) = cluster.instance("/shop/caller");
    for (agent, quiet_ms) in [1, 2, 3].into_iter().flat_map(|agent| [(agent, 0), (agent, 30_000)]) {
        let mut cluster = cluster.clone();
        let (app, fault) = (cluster.app("/shop/web").id.clone(), RequestFault::Unreachable);
        let failure = model::outcomes::RequestFailure {
            app,
            route: String::new(),
            instance: None,
            fault,
            percent: 100,
            quiet_ms,
        };
        cluster.gateway_outcomes(agent).requests.push(failure);
        let is_listed = cluster.list().whole().problems.iter().any(|problem| problem.code == "requests-failing");
        assert_eq!(is_listed, quiet_ms == 0 || callers_node.as_str() == format!("n{agent}"), "{agent} {quiet_ms}");
    }
}
