//! Service names: scopes, attachments, references and the release commands of previews.

use crate::job_runs::release_commands::{JOB, cluster, deploy, exit, order, web};
use crate::support::{Cluster, app, id, image, node};
use cluster::copies::{CopyOptions, ReleaseMode, copies};
use cluster::gateway::{GatewayInfo, NameMode, service_name};
use cluster::*;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

pub(crate) const RESOLVER: NameMode = NameMode::Resolver(std::net::Ipv4Addr::new(198, 18, 0, 1));

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn start_gateway(cluster: &mut Cluster, on: &str, names: NameMode) {
    let info = GatewayInfo { peer_port: 4801, names, ..GatewayInfo::default() };
    cluster.submit(Command::RegisterGateway { agent: node(on, &[]).agent, info }).unwrap();
}

pub(crate) fn with_gateways(names: NameMode) -> Cluster {
    let mut cluster = cluster();
    start_gateway(&mut cluster, "n1", names);
    start_gateway(&mut cluster, "n2", names);
    cluster
}

pub(crate) fn database(name: &str, host_port: HostPortSpec) -> AppSpec {
    let mut spec = app(name, 1);
    (spec.run.ports[0].container_port, spec.run.ports[0].host_port) = (5432, host_port);
    let volume = PersistentVolume { container_path: "/data".to_owned(), size_mib: 10, mode: VolumeMode::Rw };
    spec.run.volumes = vec![Volume::Persistent(volume)];
    spec
}

pub(crate) fn calling(mut spec: AppSpec, address: &str) -> AppSpec {
    spec.run.env = [("DB".to_owned(), address.to_owned())].into();
    spec
}

/// Deploys an app, and returns its expanded variable.
fn expand(cluster: &mut Cluster, spec: AppSpec) -> Result<String, String> {
    let app = spec.id.to_string();
    cluster.put(spec).map_err(|it| it.to_string())?;
    cluster.settle();
    let instance = cluster.state.instance(cluster.wanted(&app)[0]).unwrap();
    Ok(cluster.state.spec_of(instance).unwrap().run.env["DB"].clone())
}

pub(crate) fn put_environment(
    cluster: &mut Cluster,
    at: &str,
    base: &str,
    apps: Vec<AppSpec>,
) -> Result<Applied, Rejected> {
    let options = EnvironmentOptions { base: Some(path(base)), ..EnvironmentOptions::default() };
    let applied = cluster.submit(Command::PutEnvironment { path: path(at), options, request: order(apps) });
    cluster.settle();
    applied
}

/// Copies apps from `/shop` to `/pr`.
pub(crate) fn preview(cluster: &mut Cluster, apps: &[&str], mode: ReleaseMode) -> Result<(), String> {
    let requests = apps.iter().map(|it| (id(it), CopyOptions::default())).collect();
    let apps = copies(&cluster.state, &path("/shop"), &path("/pr"), &requests, false, mode);
    put_environment(cluster, "/pr", "/shop", apps.map_err(|it| it[0].why.clone())?).unwrap();
    Ok(())
}

fn isolate(cluster: &mut Cluster, group: &str, allow_from: &[&str]) {
    let allow_from = allow_from.iter().map(|it| path(it)).collect();
    let policy = Some(Box::new(RunPolicy { isolated: true, allow_from, ..RunPolicy::default() }));
    cluster.submit(Command::SetRunPolicy { path: path(group), policy }).unwrap();
}

#[test]
fn references_use_service_addresses_once_every_node_has_a_gateway() {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![database("/pay/db", HostPortSpec::None)]);
    let caller = || calling(app("/pay/web", 1), "${service.db} ${service.db.host} ${service.db.port}");
    start_gateway(&mut cluster, "n1", RESOLVER);
    assert!(expand(&mut cluster, caller()).unwrap_err().contains("node 'n2' has no gateway"));

    start_gateway(&mut cluster, "n2", RESOLVER);
    let expect = Ok("db.pay.ekiden.internal:5432 db.pay.ekiden.internal 5432".to_owned());
    assert_eq!(expand(&mut cluster, caller()), expect);
    cluster.register("n3", &[]).unwrap();
    assert_eq!(expand(&mut cluster, image(caller(), "web:2")), expect, "a new node must not block deploys");
}

#[test]
fn earlier_definitions_and_the_setting_keep_the_consul_form() {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![database("/pay/db", HostPortSpec::Fixed(31_005))]);
    let callers =
        || [("/pay/a", "${service.db}"), ("/pay/b", "${service.db.port}")].map(|it| calling(app(it.0, 1), it.1));
    deploy(&mut cluster, callers().into());
    let before = [cluster.wanted("/pay/a"), cluster.wanted("/pay/b")];
    start_gateway(&mut cluster, "n1", RESOLVER);
    start_gateway(&mut cluster, "n2", RESOLVER);
    deploy(&mut cluster, callers().into());
    assert_eq!([cluster.wanted("/pay/a"), cluster.wanted("/pay/b")], before);

    let new = |name| calling(app(name, 1), "${service.db}");
    assert_eq!(expand(&mut cluster, new("/pay/c")).unwrap(), "db.pay.ekiden.internal:5432");
    let settings = Settings { consul_references: true, ..crate::support::settings() };
    cluster.submit(Command::Configure { settings }).unwrap();
    assert_eq!(expand(&mut cluster, new("/pay/d")).unwrap(), "db-pay.service.consul:31005");
}

#[test]
fn a_reference_across_isolation_needs_consul_or_permission() {
    let mut cluster = with_gateways(RESOLVER);
    let apps = vec![database("/prod/db", HostPortSpec::None), database("/prod/open", HostPortSpec::Fixed(31_005))];
    deploy(&mut cluster, apps);
    isolate(&mut cluster, "/prod", &[]);
    let caller = |address| calling(app("/tools/report", 1), address);
    assert_eq!(expand(&mut cluster, caller("${service.prod/open}")).unwrap(), "open-prod.service.consul:31005");
    assert!(expand(&mut cluster, caller("${service.prod/db}")).unwrap_err().contains("--allow-from /tools"));

    isolate(&mut cluster, "/prod", &["/tools"]);
    assert_eq!(expand(&mut cluster, caller("${service.prod/db}")).unwrap(), "db.prod.ekiden.internal:5432");
    let mut on_host = caller("${service.prod/db}");
    on_host.run.network = Network::Host;
    assert!(expand(&mut cluster, on_host).unwrap_err().contains("host network"));
}

#[test]
fn attachments_follow_the_gateway_of_the_node() {
    let attachment = |cluster: &Cluster, app| {
        cluster.state.assignment(cluster.state.instance(cluster.wanted(app)[0]).unwrap()).gateway
    };
    let mut cluster = cluster();
    let mut delayed = app("/prod/db", 1);
    delayed.policy.add_labels([("EKIDEN_STOP_DELAY", "7")]);
    deploy(&mut cluster, vec![app("/shop/web", 1), app("/shop/db", 1), delayed]);
    preview(&mut cluster, &["web", "db"], ReleaseMode::Skip).unwrap();
    assert_eq!(attachment(&cluster, "/pr/web"), None);
    assert_eq!(attachment(&cluster, "/prod/db").map(|it| (it.stop_delay_ms, it.drain_timeout_ms)), Some((7_000, 0)));

    start_gateway(&mut cluster, "n1", RESOLVER);
    start_gateway(&mut cluster, "n2", RESOLVER);
    isolate(&mut cluster, "/prod", &[]);
    let zones = ["/shop/web", "/pr/web", "/prod/db"].map(|it| attachment(&cluster, it).unwrap().zone);
    assert_eq!(zones, [None, Some(path("/pr")), Some(path("/prod"))]);

    start_gateway(&mut cluster, "n1", NameMode::Aliases);
    start_gateway(&mut cluster, "n2", NameMode::Aliases);
    let aliases = attachment(&cluster, "/pr/web").unwrap().aliases;
    let targets = ["db", "db.shop.ekiden.internal", "db.prod.ekiden.internal"].map(|it| aliases[it].as_deref());
    assert_eq!(targets, [Some("db.pr.ekiden.internal"), Some("db.pr.ekiden.internal"), None]);
}

/// `/shop`, whose web app has a release command and depends on one database, but also names another.
fn shop(address: &str) -> Cluster {
    let mut cluster = with_gateways(RESOLVER);
    let mut web = calling(web("shop:1"), address);
    web.policy.dependencies = vec![path("/shop/search")];
    let mut db = database("/shop/db", HostPortSpec::None);
    db.policy.add_labels([("EKIDEN_SERVICE_ALIASES", "Main_DB")]);
    deploy(&mut cluster, vec![db, database("/shop/search", HostPortSpec::None), web]);
    exit(&mut cluster, JOB, 0);
    cluster
}

#[test]
fn release_guard_covers_databases_that_are_called_by_name() {
    for address in ["db", "postgres://app@main_db:5432/app", "db.shop.ekiden.internal"] {
        let mut cluster = shop(address);
        let why = preview(&mut cluster, &["web", "search"], ReleaseMode::default()).unwrap_err();
        assert!(why.contains("could change '/shop/db'"), "{address}: {why}");
        assert_eq!(preview(&mut cluster, &["web", "search", "db"], ReleaseMode::default()), Ok(()), "{address}");
    }
}

#[test]
fn a_new_copy_restarts_the_apps_that_call_it_by_name() {
    let mut cluster = shop("db");
    preview(&mut cluster, &["web", "search"], ReleaseMode::Skip).unwrap();
    let before = [cluster.wanted("/pr/web"), cluster.wanted("/pr/search")];
    preview(&mut cluster, &["db"], ReleaseMode::Skip).unwrap();
    assert_ne!(cluster.wanted("/pr/web"), before[0], "it may have connections to the base");
    assert_eq!(cluster.wanted("/pr/search"), before[1]);
}

#[test]
fn release_command_is_blocked_while_the_database_of_the_preview_is_removed() {
    for address in ["db", "${service.db}"] {
        let mut cluster = shop(address);
        preview(&mut cluster, &["web", "search", "db"], ReleaseMode::default()).unwrap();
        exit(&mut cluster, "/pr/web-release", 0);
        cluster.submit(Command::RemoveApp { app: id("/pr/db"), force: false }).unwrap();
        cluster.settle();
        assert_eq!(cluster.wanted("/pr/web-release"), [], "{address}");

        let update = |cluster: &mut Cluster| cluster.put(image(cluster.app("/pr/web").current.spec.clone(), "shop:2"));
        let rerun = cluster.submit(Command::RestartApp { app: id("/pr/web-release"), force: false });
        for rejected in [rerun, update(&mut cluster)] {
            assert!(rejected.unwrap_err().to_string().contains("'/pr/db' was removed"), "{address}");
        }
        preview(&mut cluster, &["db"], ReleaseMode::default()).unwrap();
        exit(&mut cluster, "/pr/web-release", 0);
        update(&mut cluster).unwrap();
    }
}

#[test]
fn a_preview_does_not_reach_the_base_after_its_own_database_is_removed() {
    for names in [RESOLVER, NameMode::Aliases] {
        let mut cluster = with_gateways(names);
        let caller = |name, address| calling(app(name, 1), address);
        let db = database("/shop/db", HostPortSpec::Fixed(31_005));
        deploy(&mut cluster, vec![db, caller("/shop/web", "${service.db}"), caller("/shop/worker", "in a secret")]);
        preview(&mut cluster, &["web", "worker", "db"], ReleaseMode::Skip).unwrap();
        let first = cluster.app("/pr/worker").current.version;
        let addresses = |cluster: &Cluster| cluster.app("/pr/web").current.spec.run.addresses["db"].clone();
        let old = cluster.state.clone();
        cluster.submit(Command::RemoveApp { app: id("/pr/db"), force: false }).unwrap();
        cluster.settle();
        cluster.submit(Command::RestoreApp { app: id("/pr/worker"), version: first, pin: None, force: false }).unwrap();
        cluster.settle();

        let mut table = routing_table::derive(&old);
        routing_table::update(&mut table, &old, &cluster.state);
        assert_eq!(addresses(&cluster), "removed.invalid:5432");
        for caller in [id("/pr/web"), id("/pr/worker")] {
            assert!(!table.may_call(Some(&caller), &id("/shop/db")), "{caller}");
            let instance = cluster.state.instance(cluster.wanted(caller.as_str())[0]).unwrap();
            for name in ["db", "db.shop.ekiden.internal"] {
                assert_eq!(table.resolve(Some(&caller), name), None, "{name} from {caller}");
                let link = cluster.state.attachment(instance).unwrap().aliases.get(name).cloned();
                assert_eq!(link, (names == NameMode::Aliases).then_some(None), "{name} from {caller}");
            }
        }

        let found = |cluster: &Cluster| routing_table::derive(&cluster.state).resolve(Some(&id("/pr/worker")), "db");
        preview(&mut cluster, &["worker"], ReleaseMode::Skip).unwrap();
        assert_eq!(found(&cluster), None, "a new copy is blocked too");
        preview(&mut cluster, &["db"], ReleaseMode::Skip).unwrap();
        assert_eq!(routing_table::derive(&cluster.state).resolve(Some(&id("/pr/web")), "db"), Some(id("/pr/db")));
    }
}

#[test]
fn a_preview_that_is_being_removed_never_reaches_the_base() {
    let mut cluster = shop("db");
    preview(&mut cluster, &["web", "search", "db"], ReleaseMode::Skip).unwrap();
    cluster.submit(Command::EndEnvironment { path: path("/pr") }).unwrap();
    let (mut table, web) = (routing_table::derive(&cluster.state), id("/pr/web"));
    assert_eq!(table.resolve(Some(&web), "db"), Some(id("/pr/db")));
    table.services.remove(&id("/pr/db"));
    for name in ["db", "db.shop.ekiden.internal"] {
        assert_eq!(table.resolve(Some(&web), name), None, "{name}");
    }
}

const GROUPS: [&str; 2] = ["/prod", "/staging"];
const ENVIRONMENTS: [&str; 4] = ["/previews/a", "/previews/b", "/staging/c", "/prod/d"];
const APPS: [&str; 4] = ["db", "web", "pay/db", "pay/web"];

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(31), failure_persistence: None, ..ProptestConfig::default() })]

    /// Each environment is based on a group or on an earlier environment, and has a random subset of the apps.
    #[test]
    fn no_name_resolves_across_environments(layout in any::<[(u8, u8); 4]>(), is_isolated in any::<[bool; 2]>()) {
        let mut cluster = with_gateways(RESOLVER);
        let apps = |group: &str, mask: u8| -> Vec<AppSpec> {
            let chosen = APPS.iter().enumerate().filter(|it| mask >> it.0 & 1 == 1);
            chosen.map(|it| app(&format!("{group}/{}", it.1), 0)).collect()
        };
        // Each place, followed by its bases.
        let mut chains: Vec<Vec<&str>> = GROUPS.map(|it| vec![it]).into();
        for (group, is_isolated) in GROUPS.into_iter().zip(is_isolated) {
            deploy(&mut cluster, apps(group, u8::MAX));
            if is_isolated {
                isolate(&mut cluster, group, &[]);
            }
        }
        for (at, (base, mask)) in ENVIRONMENTS.into_iter().zip(layout) {
            let bases = chains[usize::from(base) % chains.len()].clone();
            put_environment(&mut cluster, at, bases[0], apps(at, mask)).unwrap();
            chains.push([vec![at], bases].concat());
        }
        let table = routing_table::derive(&cluster.state);
        let chain = |app: &AppId| chains.iter().rfind(|it| path(it[0]).contains(app.as_str())).unwrap();
        for caller in table.services.keys() {
            let own = chain(caller);
            let mut nearest = own.iter().map(|it| id(&caller.as_str().replacen(own[0], it, 1).replace("web", "db")));
            let nearest = nearest.find(|it| table.services.contains_key(it));
            prop_assert_eq!(table.resolve(Some(caller), "db"), nearest, "db from {}", caller);
            for target in table.services.keys() {
                let found = table.resolve(Some(caller), &service_name(target));
                let reached = found.into_iter().chain(table.may_call(Some(caller), target).then(|| target.clone()));
                for theirs in reached.map(|it| chain(&it)) {
                    let are_plain = own.len() == 1 && theirs.len() == 1;
                    prop_assert!(are_plain || own.contains(&theirs[0]), "{} reaches {}", caller, target);
                }
            }
        }
    }
}

#[test]
fn an_environment_reaches_what_an_app_reaches_only_if_it_shares_its_network() {
    let mut cluster = with_gateways(RESOLVER);
    let apps = ["/prod/db", "/prod/web", "/vault/keys"];
    deploy(&mut cluster, apps.map(|it| app(it, 1)).into());
    isolate(&mut cluster, "/prod", &[]);
    isolate(&mut cluster, "/vault", &["/prod/web"]);
    let mut create = |at: &str, network_of: Option<&str>, base: Option<&str>| {
        let options = EnvironmentOptions { network_of: network_of.map(id), base: base.map(path), ..Default::default() };
        let order = order(vec![app(&format!("{at}/copy"), 1)]);
        let applied = cluster.submit(Command::PutEnvironment { path: path(at), options, request: order });
        cluster.settle();
        applied.map(drop).map_err(|it| it.to_string())
    };
    create("/prod/run-1", None, None).unwrap();
    create("/prod/check", Some("/prod/web"), None).unwrap();
    create("/prod/check", None, None).unwrap();
    for (at, network_of, base, expect) in [
        ("/prod/run-1", "/prod/web", None, "it already exists"),
        ("/prod/check", "/prod/db", None, "it already exists"),
        ("/other/check", "/prod/web", None, "only the network of an app in '/other'"),
        ("/prod/new", "/prod/missing", None, "only the network of an app in '/prod'"),
        ("/prod/new", "/prod/web", Some("/vault"), "cannot both have a base"),
    ] {
        assert!(create(at, Some(network_of), base).unwrap_err().contains(expect), "{at} with {network_of}");
    }
    let table = routing_table::derive(&cluster.state);
    for (name, expect) in [("db", "/prod/db"), ("keys.vault.ekiden.internal", "/vault/keys")] {
        assert_eq!(table.resolve(Some(&id("/prod/check/copy")), name), Some(id(expect)));
        assert_eq!(table.resolve(Some(&id("/prod/run-1/copy")), name), None);
    }
}
