//! Route ownership, preview hosts and the routing table.

use crate::job_runs::release_commands::order;
use crate::support::{Cluster, app, id, image, settings};
use cluster::copies::{ReleaseMode, copies};
use cluster::gateway::{GatewayInfo, Route, Table};
use cluster::state::format_version::GATEWAYS;
use cluster::testing::histories::{self, SeededRng};
use cluster::*;
use std::collections::BTreeMap;

const HOST: &str = "EKIDEN_INGRESS_0_HOST";

fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(Command::RaiseFormatVersion { format_version: GATEWAYS.since() }).unwrap();
    let settings = Settings { preview_domain: Some("pr.example".to_owned()), ..settings() };
    cluster.submit(Command::Configure { settings }).unwrap();
    let agent = cluster.state.nodes().next().unwrap().description.agent;
    cluster.submit(Command::RegisterGateway { agent, info: edge() }).unwrap();
    cluster.submit(Command::ApproveEdge { agent, approved: true }).unwrap();
    cluster
}

fn edge() -> GatewayInfo {
    GatewayInfo { peer_port: 4801, http_port: Some(80), https_port: Some(443), ..GatewayInfo::default() }
}

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn labeled(name: &str, labels: &[(&str, &str)]) -> AppSpec {
    let mut spec = app(name, 1);
    spec.policy.add_labels(labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    spec
}

fn vhost(name: &str, host: &str) -> AppSpec {
    labeled(name, &[("HAPROXY_GROUP", "external"), ("HAPROXY_0_VHOST", host), ("HAPROXY_0_PORT", "0")])
}

/// Deploys apps in one change and lets the deployment finish.
fn put(cluster: &mut Cluster, apps: Vec<AppSpec>) -> Result<Applied, Rejected> {
    let apps = apps.into_iter().map(|it| (it, Expect::Any)).collect();
    let applied = cluster.submit(Command::PutApps { apps, force: true });
    cluster.settle();
    applied
}

fn routes(cluster: &Cluster, app: &str) -> Vec<String> {
    cluster.state.routes_of(cluster.app(app)).iter().map(Route::name).collect()
}

fn taken(route: &str, app: &str, owner: &str) -> Result<Applied, Rejected> {
    Err(Rejected::RouteTaken { route: route.to_owned(), app: id(app), owner: id(owner) })
}

#[test]
fn duplicate_route_is_rejected_but_can_move_in_one_change() {
    let mut cluster = cluster();
    let both = || vec![labeled("/a", &[(HOST, "x")]), labeled("/b", &[(HOST, "x")])];
    assert_eq!(put(&mut cluster, both()), taken("x/", "/a", "/b"));
    let first = put(&mut cluster, vec![labeled("/a", &[(HOST, "x")])]).unwrap().version.unwrap();
    assert_eq!(put(&mut cluster, both()), taken("x/", "/b", "/a"));
    put(&mut cluster, vec![labeled("/b", &[(HOST, "x")]), labeled("/a", &[])]).unwrap();
    assert_eq!((routes(&cluster, "/a").len(), routes(&cluster, "/b")), (0, vec!["x/".to_owned()]));
    let restore = Command::RestoreApp { app: id("/a"), version: first, pin: None, force: false };
    assert_eq!(cluster.submit(restore), taken("x/", "/a", "/b"));
    assert!(matches!(put(&mut cluster, vec![labeled("/c", &[(HOST, "x/y")])]), Err(Rejected::InvalidRoute { .. })));
}

#[test]
fn rollback_and_cancel_cannot_take_a_route_back() {
    let mut cluster = cluster();
    put(&mut cluster, vec![labeled("/a", &[(HOST, "x")]), labeled("/c", &[(HOST, "y")])]).unwrap();
    let update = cluster.put(image(app("/a", 1), "web:2")).unwrap().deployment.unwrap();
    let removal = cluster.submit(Command::RemoveApp { app: id("/c"), force: false }).unwrap().deployment.unwrap();
    cluster.put(labeled("/b", &[(HOST, "x"), ("EKIDEN_INGRESS_1_HOST", "y")])).unwrap();
    assert_eq!(cluster.submit(Command::RollBack { deployment: update }), taken("x/", "/a", "/b"));
    assert_eq!(cluster.submit(Command::Cancel { deployment: removal }), taken("y/", "/c", "/b"));
}

#[test]
fn duplicate_marathon_lb_labels_warn_and_have_one_winner() {
    let mut cluster = cluster();
    let colored = |name, started_at: &str, instances| {
        let mut spec = AppSpec { instances, ..vhost(name, "x") };
        spec.policy.labels.insert("HAPROXY_DEPLOYMENT_STARTED_AT".to_owned(), started_at.to_owned());
        spec
    };
    put(&mut cluster, vec![colored("/green", "2026-01", 1)]).unwrap();
    let problems = put(&mut cluster, vec![colored("/blue", "2026-02", 1)]).unwrap().route_problems;
    assert_eq!(problems, [(id("/blue"), "route x/ is not served: app '/green' already uses it".to_owned())]);
    assert!(cluster.state.within(&path("/blue")).routes_of(cluster.app("/blue")).is_empty());
    put(&mut cluster, vec![colored("/green", "2026-01", 0)]).unwrap();
    assert_eq!((routes(&cluster, "/blue").len(), routes(&cluster, "/green").len()), (1, 0));
    assert_eq!(put(&mut cluster, vec![labeled("/new", &[(HOST, "x")])]), taken("x/", "/new", "/blue"));

    put(&mut cluster, vec![labeled("/z", &[(HOST, "z")])]).unwrap();
    put(&mut cluster, vec![vhost("/a", "z")]).unwrap();
    put(&mut cluster, vec![image(labeled("/z", &[(HOST, "z")]), "web:2")]).unwrap();
    assert_eq!((routes(&cluster, "/z").len(), routes(&cluster, "/a").len()), (1, 0));
}

#[test]
fn domains_limit_new_hosts_of_both_kinds() {
    let mut cluster = cluster();
    put(&mut cluster, vec![labeled("/pay/old", &[(HOST, "old.example")])]).unwrap();
    let policy = RunPolicy { domains: Some(["pay.example".to_owned()].into()), ..RunPolicy::default() };
    cluster.submit(Command::SetRunPolicy { path: path("/pay"), policy: Some(Box::new(policy)) }).unwrap();
    for spec in [labeled("/pay/a", &[(HOST, "*")]), labeled("/pay/a", &[(HOST, "a.pr.example")]), vhost("/pay/a", "x")]
    {
        let error = put(&mut cluster, vec![spec]).unwrap_err().to_string();
        assert!(error.contains("allowed domains: pay.example"), "{error}");
    }
    let unchanged = image(labeled("/pay/old", &[(HOST, "old.example")]), "web:2");
    put(&mut cluster, vec![unchanged, labeled("/pay/a", &[(HOST, "a.pay.example")])]).unwrap();
    preview(&mut cluster, "/pay/pr-1");
    assert_eq!(routes(&cluster, "/pay/pr-1/a"), ["a-pr-1.pr.example/"]);
}

/// Copies all of `/pay` into a preview.
fn preview(cluster: &mut Cluster, to: &str) {
    let apps = copies(&cluster.state, &path("/pay"), &path(to), &BTreeMap::new(), true, ReleaseMode::Skip).unwrap();
    let options = EnvironmentOptions { base: Some(path("/pay")), ..EnvironmentOptions::default() };
    cluster.submit(Command::PutEnvironment { path: path(to), options, request: order(apps) }).unwrap();
    cluster.settle();
}

#[test]
fn previews_get_unique_and_stable_hosts() {
    let mut cluster = cluster();
    let api = labeled("/pay/api", &[(HOST, "x"), ("EKIDEN_INGRESS_0_PATH", "/api"), ("EKIDEN_INGRESS_1_TCP", "81")]);
    let long = format!("/pay/{}", "a".repeat(60));
    let apps =
        vec![api, labeled("/pay/web", &[(HOST, "x")]), vhost("/pay/old", "y,www.y"), labeled(&long, &[(HOST, "z")])];
    put(&mut cluster, apps).unwrap();
    preview(&mut cluster, "/one/pr-7");
    assert_eq!(routes(&cluster, "/one/pr-7/web"), ["web-pr-7.pr.example/"]);
    assert_eq!(routes(&cluster, "/one/pr-7/api"), ["web-pr-7.pr.example/api"]);
    assert_eq!(routes(&cluster, "/one/pr-7/old"), ["old-pr-7.pr.example/"]);
    assert_eq!(routes(&cluster, &long.replace("/pay", "/one/pr-7"))[0].find('.'), Some(63));

    preview(&mut cluster, "/two/pr-7");
    let second = routes(&cluster, "/two/pr-7/web");
    assert!(second[0].starts_with("web-pr-7-"), "{second:?}");
    cluster.submit(Command::EndEnvironment { path: path("/one/pr-7") }).unwrap();
    cluster.settle();
    preview(&mut cluster, "/two/pr-7");
    assert_eq!(routes(&cluster, "/two/pr-7/web"), second);
}

#[test]
fn every_copy_gets_the_host_of_the_preview() {
    let mut cluster = cluster();
    let apps =
        vec![labeled("/pay/admin", &[(HOST, "x")]), labeled("/pay/db", &[]), labeled("/pay/web", &[(HOST, "y")])];
    put(&mut cluster, apps).unwrap();
    preview(&mut cluster, "/pr-7");
    let host = |app| cluster.app(app).current.spec.run.env.get(PREVIEW_HOST_VARIABLE).map(String::as_str);
    let hosts = ["/pr-7/web", "/pr-7/db", "/pay/web"].map(host);
    assert_eq!(hosts, [Some("web-pr-7.pr.example"), Some("admin-pr-7.pr.example"), None]);
}

#[test]
fn host_ports_of_previews_and_routed_ports_stay_apart() {
    let mut cluster = cluster();
    let mut db = labeled("/pay/db", &[("EKIDEN_INGRESS_0_TCP", "10001")]);
    db.run.ports[0].host_port = HostPortSpec::Fixed(5432);
    put(&mut cluster, vec![db]).unwrap();
    preview(&mut cluster, "/pr-1");
    assert_eq!(cluster.app("/pr-1/db").current.spec.run.ports[0].host_port, HostPortSpec::Fixed(10_002));
    let tcp = labeled("/a", &[("EKIDEN_INGRESS_0_TCP", "10002")]);
    assert_eq!(put(&mut cluster, vec![tcp]), taken("tcp:10002", "/a", "/pr-1/db"));
    put(&mut cluster, vec![labeled("/a", &[("HAPROXY_GROUP", "external"), ("HAPROXY_0_PORT", "10002")])]).unwrap();
    assert!(routes(&cluster, "/a").is_empty());
}

#[test]
fn stopping_instance_is_an_endpoint_only_while_it_is_the_last() {
    let mut cluster = cluster();
    put(&mut cluster, vec![app("/a", 2)]).unwrap();
    let all = cluster.wanted("/a");
    let kill = |instance| Command::Kill { instances: vec![instance], scale: false, force: false, wipe: false };
    cluster.submit(kill(all[0])).unwrap();
    assert_eq!(endpoints(&cluster), all[1..]);
    cluster.submit(kill(all[1])).unwrap();
    assert_eq!(endpoints(&cluster), all);
    for node in ["n1", "n2"].map(NodeId::new) {
        cluster.apply(Command::MarkLost { node }).unwrap();
    }
    assert_eq!(endpoints(&cluster), []);
}

fn endpoints(cluster: &Cluster) -> Vec<InstanceId> {
    routing_table::endpoints(&cluster.state, cluster.app("/a")).iter().map(|it| it.instance).collect()
}

/// Deploys one instance of `/a`, loses its node, and lets the planner replace it if it will. Returns the instance.
fn lose_instance(cluster: &mut Cluster, unreachable: Unreachable, volumes: Vec<Volume>) -> InstanceId {
    let mut spec = app("/a", 1);
    (spec.policy.unreachable, spec.run.volumes) = (unreachable, volumes);
    put(cluster, vec![spec]).unwrap();
    let instance = cluster.wanted("/a")[0];
    let node = cluster.state.instance(instance).unwrap().node.clone();
    cluster.submit(Command::MarkLost { node: node.clone() }).unwrap();
    assert!(routing_table::derive(&cluster.state).nodes[&node].is_lost);
    cluster.wait(1_000);
    instance
}

#[test]
fn instance_on_a_lost_node_is_an_endpoint_until_it_has_a_replacement() {
    let data = || {
        let (container_path, host_path) = ("/data".to_owned(), "/srv".to_owned());
        vec![Volume::Host(HostVolume { container_path, host_path, mode: VolumeMode::Rw })]
    };
    let mut never_replaced = cluster();
    let lost = lose_instance(&mut never_replaced, Unreachable::Disabled, data());
    assert_eq!(endpoints(&never_replaced), [lost]);

    for volumes in [Vec::new(), data()] {
        let (mut cluster, is_stateless) = (cluster(), volumes.is_empty());
        let lost = lose_instance(&mut cluster, Unreachable::After { inactive_ms: 0, expunge_ms: 0 }, volumes);
        let replacement = cluster.wanted("/a");
        assert!(replacement.len() == 1 && replacement != [lost]);
        assert_eq!(endpoints(&cluster), if is_stateless { vec![lost] } else { Vec::new() });
        cluster.run_agents(Health::Healthy);
        assert_eq!(endpoints(&cluster), replacement);
        let suspended = AppSpec { instances: 0, ..cluster.app("/a").current.spec.clone() };
        put(&mut cluster, vec![suspended]).unwrap();
        assert_eq!(endpoints(&cluster), []);
    }
}

#[test]
fn removing_a_node_or_its_gateway_withdraws_the_approval() {
    let node = || NodeId::new("n1");
    for removal in [Command::RemoveGateway { node: node() }, Command::RemoveNode { node: node() }] {
        let mut cluster = cluster();
        let agent = cluster.state.edges().next().unwrap();
        cluster.submit(Command::MarkLost { node: node() }).unwrap();
        cluster.submit(removal).unwrap();
        assert!(cluster.state.gateways().is_empty());
        cluster.submit(Command::RegisterGateway { agent, info: edge() }).unwrap();
        assert!(cluster.state.awaits_approval(agent) && !cluster.state.has_edge());
    }
}

#[test]
fn readmission_reaches_the_table() {
    let mut cluster = cluster();
    let (old, agent) = (cluster.state.clone(), cluster.state.edges().next().unwrap());
    let mut table = routing_table::derive(&old);
    let index = cluster.submit(Command::Revoke { agent }).unwrap().index;
    routing_table::update(&mut table, &old, &cluster.state);
    assert_eq!(table.nodes.values().map(|it| it.revoked_before).collect::<Vec<_>>(), [index, 0]);
}

/// Returns a random command. One in three concerns routes, gateways or scopes.
fn random_command(state: &State, dice: &mut SeededRng) -> Command {
    let name = ["/a", "/b", "/g/c", "/e/c", "/f/c"][dice.roll(5)];
    let host = ["x", "y"][dice.roll(2)];
    let put = |spec| Command::PutApps { apps: vec![(spec, Expect::Any)], force: true };
    let environment = |name, base| {
        let options = EnvironmentOptions { base: Some(path(base)), ..EnvironmentOptions::default() };
        Command::PutEnvironment { path: path(name), options, request: order(Vec::new()) }
    };
    match dice.roll(30) {
        0 => put(labeled(name, &[(HOST, host)])),
        1 | 2 => put(AppSpec { instances: dice.roll(3) as u32, ..vhost(name, host) }),
        3 => Command::RegisterGateway { agent: dice.roll(6) as u64, info: edge() },
        4 => Command::RemoveGateway { node: NodeId::new(&format!("n{}", dice.roll(6))) },
        5 => {
            let haproxy_groups = [["external", "internal"][dice.roll(2)].to_owned()].into();
            Command::Configure { settings: Settings { haproxy_groups, ..settings() } }
        }
        6 => environment("/e", "/g"),
        7 => environment("/f", "/e"),
        8 => Command::EndEnvironment { path: path(["/e", "/f"][dice.roll(2)]) },
        9 => {
            let policy = RunPolicy { isolated: dice.roll(2) == 0, ..RunPolicy::default() };
            Command::SetRunPolicy { path: path("/g"), policy: Some(Box::new(policy)) }
        }
        _ => histories::next(state, dice),
    }
}

#[test]
fn incremental_table_equals_a_full_derivation() {
    let (mut n_routes, mut n_endpoints) = (0, 0);
    for seed in 0..12 {
        let (mut cluster, mut dice) = (Cluster::with_nodes(0), SeededRng(seed));
        cluster.submit(Command::RaiseFormatVersion { format_version: GATEWAYS.since() }).unwrap();
        let (mut table, mut old) = (Table::default(), State::new());
        for step in 0..200 {
            for _ in 0..=dice.roll(2) {
                let _ = cluster.submit(random_command(&cluster.state, &mut dice));
            }
            routing_table::update(&mut table, &old, &cluster.state);
            old = cluster.state.clone();
            // Rebuilding the indexes checks those as well.
            assert_eq!(table, routing_table::derive(&old.clone().indexed()), "seed {seed}, step {step}");
            let names: Vec<String> = table.services.values().flat_map(|it| &it.routes).map(Route::name).collect();
            assert!(names.iter().enumerate().all(|(n, it)| !names[..n].contains(it)), "seed {seed}: {names:?}");
            n_routes += names.len();
            n_endpoints += table.services.values().map(|it| it.endpoints.len()).sum::<usize>();
        }
    }
    assert!(n_routes > 500 && n_endpoints > 100, "{n_routes} routes, {n_endpoints} endpoints");
}
