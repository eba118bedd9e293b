//! Route options in the state machine: claims, secrets, previews and maintenance mode.

use crate::job_runs::release_commands::order;
use crate::support::{Cluster, app, id, image, settings};
use cluster::copies::{ReleaseMode, copies};
use cluster::gateway::{AuthMethod, Maintenance, Route, RouteOptions};
use cluster::state::format_version::{FORMAT_VERSION, GATEWAYS};
use cluster::*;
use std::collections::BTreeMap;

const HOST: (&str, &str) = ("0_HOST", "pay.example");
const BASIC: (&str, &str) = ("0_AUTH_BASIC_SECRET", "pay/users");
const WEB: &str = "/pay/web";

fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    let settings = Settings { preview_domain: Some("pr.example".to_owned()), ..settings() };
    cluster.submit(Command::Configure { settings }).unwrap();
    cluster
}

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn routed(name: &str, labels: &[(&str, &str)]) -> AppSpec {
    let mut spec = app(name, 1);
    spec.policy.add_labels(labels.iter().map(|(name, value)| (format!("EKIDEN_INGRESS_{name}"), *value)));
    spec
}

fn put(cluster: &mut Cluster, spec: AppSpec) -> Result<(), Rejected> {
    let applied = cluster.submit(Command::PutApps { apps: vec![(spec, Expect::Any)], force: true });
    cluster.settle();
    applied.map(drop)
}

fn set_secret(cluster: &mut Cluster, secret: &str) {
    let sealed = Ciphertext::new(vec![1]);
    cluster.submit(Command::SetSecret { path: path(secret), sealed, restart: true, force: false }).unwrap();
    cluster.settle();
}

fn preview(cluster: &mut Cluster) {
    let apps =
        copies(&cluster.state, &path("/pay"), &path("/pr-1"), &BTreeMap::new(), true, ReleaseMode::Skip).unwrap();
    let options = EnvironmentOptions { base: Some(path("/pay")), ..EnvironmentOptions::default() };
    cluster.submit(Command::PutEnvironment { path: path("/pr-1"), options, request: order(apps) }).unwrap();
    cluster.settle();
}

fn options(cluster: &Cluster, app: &str) -> RouteOptions {
    cluster.state.routes_of(cluster.app(app))[0].options().cloned().unwrap_or_default()
}

#[test]
fn options_need_every_server_to_know_them() {
    let required = |labels: &[(&str, &str)]| {
        Command::PutApps { apps: vec![(routed(WEB, labels), Expect::Any)], force: false }.format_version()
    };
    assert_eq!(required(&[HOST]), GATEWAYS.since());
    for option in [("0_ALLOW", "::1"), ("0_TLS", "passthrough")] {
        assert_eq!(required(&[HOST, option]), 12);
    }
}

#[test]
fn changed_options_and_passwords_replace_no_instance() {
    let mut cluster = cluster();
    put(&mut cluster, routed(WEB, &[HOST])).unwrap();
    let instances = cluster.wanted(WEB);
    assert!(matches!(put(&mut cluster, routed(WEB, &[HOST, BASIC])), Err(Rejected::SecretMissing { .. })));
    set_secret(&mut cluster, "/pay/users");
    put(&mut cluster, routed(WEB, &[HOST, BASIC, ("0_ERROR_PAGE_503", "<p>")])).unwrap();
    set_secret(&mut cluster, "/pay/users");
    assert_eq!((cluster.wanted(WEB), cluster.state.user_lists().len()), (instances, 1));

    let removal = cluster.submit(Command::RemoveSecret { path: path("/pay/users") });
    assert!(matches!(removal, Err(Rejected::SecretUsed { .. })), "{removal:?}");
    let foreign = put(&mut cluster, routed("/shop/web", &[("0_HOST", "shop.example"), BASIC]));
    assert!(matches!(foreign, Err(Rejected::SecretOutOfScope { .. })), "{foreign:?}");
}

#[test]
fn redirected_and_passed_through_hosts_are_claimed() {
    let mut cluster = cluster();
    put(
        &mut cluster,
        routed(WEB, &[("0_HOST", "a.example"), ("0_TLS", "passthrough"), ("0_REDIRECT_FROM", "b.example")]),
    )
    .unwrap();
    let needs = certificates::needs(&cluster.state, Timestamp(0));
    assert!(needs.contains_key("b.example") && !needs.contains_key("a.example"));
    assert!(matches!(put(&mut cluster, routed("/b", &[("0_HOST", "b.example")])), Err(Rejected::RouteTaken { .. })));
    let below = put(&mut cluster, routed("/b", &[("0_HOST", "a.example"), ("0_PATH", "/b")]));
    assert!(below.unwrap_err().to_string().contains("shares a.example with '/pay/web'"));

    let policy = RunPolicy { domains: Some(["shop.example".to_owned()].into()), ..RunPolicy::default() };
    cluster.submit(Command::SetRunPolicy { path: path("/shop"), policy: Some(policy.into()) }).unwrap();
    let outside =
        put(&mut cluster, routed("/shop/web", &[("0_HOST", "shop.example"), ("0_REDIRECT_FROM", "c.example")]));
    assert!(matches!(outside, Err(Rejected::PolicyViolations(_))), "{outside:?}");
}

#[test]
fn preview_keeps_the_protection_of_its_original_and_no_other_host() {
    let mut cluster = cluster();
    put(&mut cluster, app("/infra/auth", 1)).unwrap();
    let forward = ("0_AUTH_FORWARD_APP", "../infra/auth");
    let labels = [HOST, forward, ("0_ALLOW", "::1"), ("0_REDIRECT_FROM", "www.example"), ("0_MAINTENANCE", "true")];
    put(&mut cluster, routed(WEB, &labels)).unwrap();
    preview(&mut cluster);
    let names: Vec<String> = cluster.state.routes_of(cluster.app("/pr-1/web")).iter().map(Route::name).collect();
    assert_eq!(names, ["web-pr-1.pr.example/"]);
    assert_eq!(options(&cluster, "/pr-1/web"), RouteOptions { maintenance: None, ..options(&cluster, WEB) });
    let table = routing_table::derive(&cluster.state);
    assert_eq!(table.auth_caller(&id("/pr-1/web"), &id("/infra/auth")), Some(id(WEB)));

    // The preview cannot use that to send other requests out of its isolation.
    let other = [("0_HOST", "x.example"), ("0_AUTH_FORWARD_APP", "/infra/auth"), ("0_AUTH_FORWARD_PATH", "/admin")];
    assert!(put(&mut cluster, routed("/pr-1/web", &other)).unwrap_err().to_string().contains("isolated"));
}

#[test]
fn preview_gains_each_guard_of_its_base_and_no_deploy_removes_it() {
    let guards = [
        ("1_AUTH_BASIC_SECRET", "pay/users"),
        ("1_AUTH_OIDC", "true"),
        ("1_AUTH_FORWARD_URL", "https://auth.example/"),
        ("1_ALLOW", "10.0.0.0/8"),
    ];
    for guard in guards {
        for (host, prefix) in [("wiki.example", "/"), ("pay.example", "/admin")] {
            let mut cluster = cluster();
            set_secret(&mut cluster, "/pay/users");
            put(&mut cluster, routed(WEB, &[HOST])).unwrap();
            preview(&mut cluster);
            let (before, mut table) = (cluster.state.clone(), routing_table::derive(&cluster.state));
            put(&mut cluster, routed(WEB, &[HOST, ("1_HOST", host), ("1_PATH", prefix), guard])).unwrap();
            let expected = cluster.state.routes_of(cluster.app(WEB))[1].options().cloned();
            assert!(expected.is_some(), "{guard:?}");
            let check = |routes: &[Route]| {
                assert!(routes.iter().any(|route| route.name().ends_with(prefix)), "{routes:?}");
                for route in routes {
                    assert_eq!(
                        route.options(),
                        expected.as_ref().filter(|_| route.name().ends_with(prefix)),
                        "{route:?}"
                    );
                }
            };
            routing_table::update(&mut table, &before, &cluster.state);
            check(&table.services[&id("/pr-1/web")].routes);
            preview(&mut cluster);
            check(&cluster.state.routes_of(cluster.app("/pr-1/web")));
            put(&mut cluster, routed("/pr-1/web", &[("0_HOST", "open.example")])).unwrap();
            check(&cluster.state.routes_of(cluster.app("/pr-1/web")));
        }
    }
}

#[test]
fn hosts_with_different_guards_stay_apart_in_a_preview() {
    let mut cluster = cluster();
    set_secret(&mut cluster, "/pay/users");
    put(&mut cluster, routed(WEB, &[HOST, BASIC, ("1_HOST", "office.example"), ("1_ALLOW", "::1")])).unwrap();
    preview(&mut cluster);
    let all = |app| {
        cluster.state.routes_of(cluster.app(app)).iter().map(|route| route.options().cloned()).collect::<Vec<_>>()
    };
    assert_eq!(all("/pr-1/web"), all(WEB));
}

#[test]
fn preview_cannot_loosen_a_guard() {
    let mut cluster = cluster();
    set_secret(&mut cluster, "/pay/users");
    put(&mut cluster, routed(WEB, &[HOST, BASIC, ("0_ALLOW", "10.1.0.0/16")])).unwrap();
    preview(&mut cluster);
    let host = ("0_HOST", "open.example");
    put(&mut cluster, routed("/pr-1/web", &[host, BASIC, ("0_AUTH_EXCEPT", "/admin"), ("0_ALLOW", "10.0.0.0/8")]))
        .unwrap();
    assert_eq!(options(&cluster, "/pr-1/web"), options(&cluster, WEB));
    for labels in [&[("0_TCP", "2222")][..], &[host, ("0_TLS", "passthrough")]] {
        put(&mut cluster, routed("/pr-1/web", labels)).unwrap();
        assert_eq!(options(&cluster, "/pr-1/web").allow, Some(Vec::new()));
    }
}

#[test]
fn cluster_setting_protects_existing_previews_at_once() {
    let mut cluster = cluster();
    put(&mut cluster, routed(WEB, &[HOST])).unwrap();
    preview(&mut cluster);
    put(&mut cluster, routed("/pr-1/shell", &[("0_TCP", "22")])).unwrap();
    let require = PreviewAuthChange::Require(AuthMethod::Basic { secret: path("/admin/users") });
    let change = Box::new(DefaultsChange { preview_auth: Some(require), ..DefaultsChange::default() });
    assert!(matches!(
        cluster.submit(Command::SetNodeDefaults { change: change.clone() }),
        Err(Rejected::NoSecret { .. })
    ));
    set_secret(&mut cluster, "/admin/users");
    let (before, mut table) = (cluster.state.clone(), routing_table::derive(&cluster.state));
    cluster.submit(Command::SetNodeDefaults { change }).unwrap();
    routing_table::update(&mut table, &before, &cluster.state);

    let secret = |app| table.services[&id(app)].routes[0].options().and_then(RouteOptions::users_secret).cloned();
    assert_eq!([secret("/pr-1/web"), secret(WEB)], [Some(path("/admin/users")), None]);
    assert_eq!(options(&cluster, "/pr-1/shell").allow, Some(Vec::new()));
    let problems = cluster.state.route_problems(cluster.app("/pr-1/shell"), false);
    assert!(problems[0].contains("tcp:22 admits no client"), "{problems:?}");
    assert_eq!(cluster.state.user_lists().len(), 1);
    assert!(cluster.submit(Command::RemoveSecret { path: path("/admin/users") }).is_err());
}

#[test]
fn maintenance_outlasts_a_deploy() {
    let mut cluster = cluster();
    let mut spec = routed(WEB, &[HOST]);
    put(&mut cluster, spec.clone()).unwrap();
    cluster.submit(Command::SetMaintenance { app: id(WEB), maintenance: Some(Maintenance::default()) }).unwrap();
    spec = image(spec, "web:2");
    put(&mut cluster, spec).unwrap();
    assert!(options(&cluster, WEB).maintenance.is_some());
    cluster.submit(Command::SetMaintenance { app: id(WEB), maintenance: None }).unwrap();
    assert_eq!(options(&cluster, WEB), RouteOptions::default());
}

#[test]
fn bypassed_and_dropped_protection_is_reported() {
    let mut cluster = cluster();
    let mut spec = routed(WEB, &[HOST, ("0_ALLOW", "::1")]);
    spec.run.network = Network::Bridge;
    for (host_port, is_bypassed) in [(HostPortSpec::Any, true), (HostPortSpec::None, false)] {
        spec.run.ports[0].host_port = host_port;
        put(&mut cluster, spec.clone()).unwrap();
        let problems = cluster.state.route_problems(cluster.app(WEB), false);
        assert_eq!(problems.iter().any(|it| it.contains("bypass")), is_bypassed, "{problems:?}");
    }
    put(&mut cluster, routed(WEB, &[HOST])).unwrap();
    assert_eq!(cluster.app(WEB).dropped.as_ref().map(|it| it.protections.len()), Some(1));
    put(&mut cluster, spec).unwrap();
    assert_eq!(cluster.app(WEB).dropped, None);
}

#[test]
fn missing_or_stopped_authentication_app_is_reported() {
    let mut cluster = cluster();
    let problem = |cluster: &Cluster| {
        cluster.state.route_problems(cluster.app(WEB), false).into_iter().find(|it| it.contains("admits no client"))
    };
    put(&mut cluster, routed(WEB, &[HOST, ("0_AUTH_FORWARD_APP", "/pay/auth")])).unwrap();
    assert!(problem(&cluster).unwrap().ends_with("app '/pay/auth' does not exist"));
    put(&mut cluster, app("/pay/auth", 1)).unwrap();
    assert_eq!(problem(&cluster), None);
    put(&mut cluster, app("/pay/auth", 0)).unwrap();
    assert!(problem(&cluster).unwrap().ends_with("app '/pay/auth' is stopped"));
}

#[test]
fn port_that_the_authentication_app_does_not_declare_is_reported() {
    let (mut cluster, mut auth) = (cluster(), routed("/pay/auth", &[]));
    let declared = model::gateway::service_port_numbers(&auth.run)[0].to_string();
    let problem = |cluster: &mut Cluster, port: &str| {
        put(cluster, routed(WEB, &[HOST, ("0_AUTH_FORWARD_APP", "/pay/auth"), ("0_AUTH_FORWARD_PORT", port)])).unwrap();
        cluster.state.route_problems(cluster.app(WEB), false).into_iter().find(|text| text.contains("may admit no"))
    };
    put(&mut cluster, auth.clone()).unwrap();
    assert!(problem(&mut cluster, "9").unwrap().contains(&format!("port 9; set `auth.forward.port` to {declared}")));
    assert_eq!(problem(&mut cluster, &declared), None);
    auth.run.ports.clear();
    put(&mut cluster, auth).unwrap();
    assert!(problem(&mut cluster, "9").unwrap().contains("declares no port"));
}

#[test]
fn preview_uses_a_shared_cache_only_while_its_base_does() {
    let (mut cluster, allow) = (cluster(), ("0_ALLOW", "192.0.2.7"));
    let is_shared = |cluster: &Cluster| {
        cluster.state.effective_routes(cluster.app("/pr-1/web"))[0].1.options().unwrap().shared_cache
    };
    put(&mut cluster, routed(WEB, &[HOST, allow, ("0_SHARED_CACHE", "true")])).unwrap();
    preview(&mut cluster);
    assert!(is_shared(&cluster));
    put(&mut cluster, routed(WEB, &[HOST, allow])).unwrap();
    assert!(!is_shared(&cluster));
}
