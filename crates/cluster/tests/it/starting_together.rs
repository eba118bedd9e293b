//! Apps that need each other before they are healthy: start order, traffic to unhealthy instances, and service names.

use crate::job_runs::release_commands::{cluster, order};
use crate::service_names::{RESOLVER, calling, with_gateways};
use crate::support::{Cluster, app};
use cluster::*;
use model::settings::RuntimeEnv;

fn deploy(cluster: &mut Cluster, apps: Vec<AppSpec>) -> Result<Applied, Rejected> {
    cluster.submit(Command::Deploy { request: order(apps) })
}

fn starting_after(name: &str, others: &str) -> AppSpec {
    let mut spec = app(name, 1);
    spec.policy.settings.starts_after = others.to_owned().into();
    spec
}

#[test]
fn an_app_starts_once_another_runs_even_if_that_is_unhealthy() {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![app("/shop/db", 1), starting_after("/shop/init", "gone, init, db")]).unwrap();
    assert_eq!((cluster.wanted("/shop/db").len(), cluster.wanted("/shop/init").len()), (1, 0));
    cluster.run_agents(Health::Unhealthy);
    assert_eq!(cluster.wanted("/shop/init").len(), 1);
}

#[test]
fn an_app_does_not_wait_for_a_later_step_or_a_stopped_app() {
    let mut cluster = cluster();
    let mut later = app("/shop/later", 1);
    later.policy.dependencies = vec![PathId::parse("/shop/web").unwrap()];
    deploy(&mut cluster, vec![later, app("/shop/off", 0), starting_after("/shop/web", "later,off")]).unwrap();
    assert_eq!(cluster.wanted("/shop/web").len(), 1);
}

#[test]
fn unhealthy_instances_are_endpoints_only_on_request_and_while_none_is_healthy() {
    for (is_allowed, expected) in [(false, 0), (true, 2)] {
        let (mut cluster, mut db) = (cluster(), app("/shop/db", 2));
        db.policy.settings.route_unhealthy = is_allowed.into();
        deploy(&mut cluster, vec![db]).unwrap();
        let endpoints = |it: &Cluster| routing_table::endpoints(&it.state, it.app("/shop/db")).len();
        assert_eq!(endpoints(&cluster), 0);
        cluster.run_agents(Health::Unknown);
        assert_eq!(endpoints(&cluster), expected);
        let (health, readiness) = (Health::Healthy, Readiness::default());
        let healthy = model::protocol::ObservedState::Running { ip: None, health, checks: Vec::new(), readiness };
        cluster.report(cluster.wanted("/shop/db")[0], healthy);
        assert_eq!(endpoints(&cluster), 1);
    }
}

#[test]
fn calling_by_name_without_a_gateway_fails_or_warns() {
    // `None` is a rejection, and otherwise the number of warnings.
    for (address, runtime_env, is_required, expected) in [
        ("postgres://app@db/app", Some(RuntimeEnv::Port), None, None),
        ("db:5432", None, None, Some(1)),
        ("db.shop.ekiden.internal:5432", Some(RuntimeEnv::Marathon), None, Some(1)),
        ("db", Some(RuntimeEnv::Port), None, Some(0)),
        ("other:5432", Some(RuntimeEnv::Port), None, Some(0)),
        ("db:5432", Some(RuntimeEnv::Port), Some(false), Some(0)),
        ("", None, Some(true), None),
    ] {
        let mut web = calling(app("/shop/web", 1), address);
        web.policy.settings.runtime_env = runtime_env.into();
        web.policy.settings.require_service_names = is_required.into();
        let apps = vec![app("/shop/db", 1), web];
        assert_eq!(deploy(&mut with_gateways(RESOLVER), apps.clone()).unwrap().name_problems, []);
        let result = deploy(&mut cluster(), apps);
        assert_eq!(result.as_ref().ok().map(|it| it.name_problems.len()), expected, "{address}: {result:?}");
        assert!(result.err().is_none_or(|it| it.to_string().contains("start `ekiden gateway` on every node")));
    }
}

#[test]
fn a_new_node_without_a_gateway_blocks_only_new_callers() {
    let caller = |name: &str, instances| {
        let mut spec = app(name, instances);
        spec.policy.settings.require_service_names = true.into();
        vec![spec]
    };
    let mut cluster = with_gateways(RESOLVER);
    deploy(&mut cluster, caller("/shop/web", 1)).unwrap();
    cluster.settle();
    cluster.register("n3", &[]).unwrap();
    assert!(deploy(&mut cluster, caller("/shop/new", 1)).unwrap_err().to_string().contains("node 'n3' has no gateway"));
    assert_eq!(deploy(&mut cluster, caller("/shop/web", 2)).unwrap().name_problems.len(), 1);
}

#[test]
fn a_memory_quota_rules_out_unlimited_memory() {
    let (mut cluster, mut web) = (cluster(), app("/shop/web", 1));
    let quota = Quota { memory_bytes: Some(1 << 40), ..Quota::default() };
    let policy = Some(Box::new(RunPolicy { quota, ..RunPolicy::default() }));
    cluster.submit(Command::SetRunPolicy { path: PathId::parse("/shop").unwrap(), policy }).unwrap();
    web.run.unlimited_memory = true;
    assert!(deploy(&mut cluster, vec![web]).unwrap_err().to_string().contains("its memory must be limited"));
}
