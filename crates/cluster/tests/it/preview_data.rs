//! No process in a preview reaches the base's data once the preview has its own copy, however the process is started.

use crate::job_runs::release_commands::{cluster, deploy, job, order};
use crate::service_names::{RESOLVER, calling, database, preview, put_environment, with_gateways};
use crate::support::{Cluster, app, id};
use cluster::copies::ReleaseMode;
use cluster::*;

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

/// A base with a published database, and a web app and a worker that have this address.
fn shop(mut cluster: Cluster, address: &str) -> Cluster {
    let db = database("/shop/db", HostPortSpec::Fixed(31_005));
    deploy(&mut cluster, vec![db, calling(app("/shop/web", 1), address), app("/shop/worker", 1)]);
    cluster
}

fn remove(cluster: &mut Cluster, app: &str) {
    cluster.submit(Command::RemoveApp { app: id(app), force: true }).unwrap();
    cluster.settle();
}

fn try_deploy(cluster: &mut Cluster, spec: AppSpec) -> Result<(), String> {
    cluster.submit(Command::Deploy { request: order(vec![spec]) }).map(drop).map_err(|error| error.to_string())
}

/// The job that `ekiden run` creates, without the labels of its app.
fn one_off() -> AppSpec {
    job("/pr/run-1/web", ("EKIDEN_JOB", "true"))
}

#[test]
fn every_way_to_start_a_process_is_blocked_from_the_original() {
    type Start = fn(&mut Cluster);
    let starts: [(&str, Start); 7] = [
        ("/pr/run-1/web", |cluster| drop(deploy(cluster, vec![one_off()]))),
        ("/pr/web", |cluster| drop(deploy(cluster, vec![app("/pr/web", 1)]))),
        ("/pr/new", |cluster| drop(cluster.put(app("/pr/new", 1)).unwrap())),
        ("/pr/report", |cluster| drop(deploy(cluster, vec![job("/pr/report", ("EKIDEN_SCHEDULE", "@daily"))]))),
        ("/pr/worker", |cluster| preview(cluster, &["worker"], ReleaseMode::default()).unwrap()),
        ("/second/web", |cluster| {
            put_environment(cluster, "/second", "/pr", vec![app("/second/web", 1)]).unwrap();
        }),
        ("/pr/web", |cluster| {
            for suspended in [true, false] {
                let options = EnvironmentOptions { suspended: Some(suspended), ..EnvironmentOptions::default() };
                cluster.submit(Command::PutEnvironment { path: path("/pr"), options, request: order(vec![]) }).unwrap();
                cluster.settle();
            }
        }),
    ];
    for (caller, start) in starts {
        for is_removed in [false, true] {
            let mut cluster = shop(with_gateways(RESOLVER), "db");
            preview(&mut cluster, &["web"], ReleaseMode::default()).unwrap();
            let old = cluster.state.clone();
            let mut table = routing_table::derive(&old);
            assert!(table.may_call(Some(&id("/pr/web")), &id("/shop/db")), "it shares what it never copied");

            preview(&mut cluster, &["db"], ReleaseMode::default()).unwrap();
            if is_removed {
                remove(&mut cluster, "/pr/db");
            }
            start(&mut cluster);
            routing_table::update(&mut table, &old, &cluster.state);
            assert!(!table.may_call(Some(&id(caller)), &id("/shop/db")), "{caller}, {is_removed}");
            assert!(table.may_call(Some(&id(caller)), &id("/shop/worker")), "{caller}, {is_removed}");
            for name in ["db", "db.shop.ekiden.internal"] {
                let expected = (!is_removed).then(|| id("/pr/db"));
                assert_eq!(table.resolve(Some(&id(caller)), name), expected, "{name} from {caller}");
            }
        }
    }
}

#[test]
fn references_lead_to_the_copy_or_nowhere_without_a_gateway() {
    for reference in ["db", "/shop/db", "shop/db"] {
        let (mut cluster, address) = (shop(cluster(), "db"), format!("${{service.{reference}.host}}"));
        preview(&mut cluster, &["web", "db"], ReleaseMode::default()).unwrap();
        let host = |cluster: &mut Cluster| {
            deploy(cluster, vec![calling(app("/pr/new", 1), &address)]);
            cluster.app("/pr/new").current.spec.run.addresses.values().next().unwrap().clone()
        };
        assert_eq!(host(&mut cluster), "db-pr.service.consul", "{reference}");
        remove(&mut cluster, "/pr/db");
        assert_eq!(host(&mut cluster), "removed.invalid", "{reference}");
    }
}

#[test]
fn an_app_that_needs_a_removed_copy_brings_it_back() {
    let mut cluster = shop(with_gateways(RESOLVER), "db");
    preview(&mut cluster, &["web", "db"], ReleaseMode::default()).unwrap();
    remove(&mut cluster, "/pr/db");
    preview(&mut cluster, &["web"], ReleaseMode::default()).unwrap();
    assert_eq!(cluster.summary("/pr/db"), "1 new healthy");
}

#[test]
fn fixed_addresses_of_copied_data_are_rejected_on_every_path() {
    for address in ["postgres://db-shop.service.consul/app", "primary.db-shop.service.dc1.consul", "n2:31005"] {
        let mut cluster = shop(with_gateways(RESOLVER), address);
        preview(&mut cluster, &["web"], ReleaseMode::default()).unwrap();
        let error = try_deploy(&mut cluster, database("/pr/db", HostPortSpec::None)).unwrap_err();
        assert!(error.contains("cannot run '/pr/web'") && error.contains("${service.db}"), "{error}");
        assert_eq!(cluster.state.environment(&path("/pr")).unwrap().copied_data.len(), 0);

        remove(&mut cluster, "/pr/web");
        preview(&mut cluster, &["db"], ReleaseMode::default()).unwrap();
        let mut in_command = one_off();
        in_command.run.args = vec!["psql".to_owned(), address.to_owned()];
        for spec in [calling(app("/pr/web", 1), address), in_command] {
            assert!(try_deploy(&mut cluster, spec.clone()).is_err() && cluster.put(spec).is_err(), "{address}");
        }
        for allowed in ["${service.db}", "db:31005", "postgres://rds.example.com:31005/app", "n2:31006"] {
            try_deploy(&mut cluster, calling(app("/pr/web", 1), allowed)).unwrap();
            cluster.settle();
        }
    }
}

#[test]
fn host_network_and_host_paths_do_not_lead_to_the_original() {
    let with_files = |name: &str, mode| {
        let mut spec = app(name, 1);
        let (container_path, host_path) = ("/files".to_owned(), "/srv/files".to_owned());
        spec.run.volumes = vec![Volume::Host(HostVolume { container_path, host_path, mode })];
        spec
    };
    let mut cluster = shop(with_gateways(RESOLVER), "db");
    deploy(&mut cluster, vec![with_files("/shop/files", VolumeMode::Rw)]);
    preview(&mut cluster, &["db"], ReleaseMode::default()).unwrap();
    assert!(try_deploy(&mut cluster, with_files("/pr/files", VolumeMode::Rw)).unwrap_err().contains("/srv/files"));
    try_deploy(&mut cluster, with_files("/pr/files", VolumeMode::Ro)).unwrap();

    for address in ["db.shop.ekiden.internal", "localhost:31005"] {
        let mut on_host = calling(app("/pr/web", 1), address);
        on_host.run.network = Network::Host;
        assert!(try_deploy(&mut cluster, on_host).unwrap_err().contains("'/shop/db'"), "{address}");
    }
}

#[test]
fn hostnames_lead_to_the_copy_after_a_deploy_or_a_rollback() {
    let on_network = |mut spec: AppSpec, hostname: Option<&str>| {
        spec.run.network = Network::Container { name: "shop".to_owned(), labels: std::collections::BTreeMap::new() };
        spec.run.parameters = hostname.map(|name| ("hostname".to_owned(), name.to_owned())).into_iter().collect();
        spec
    };
    let db = |name| on_network(database(name, HostPortSpec::None), Some("db"));
    let has = |cluster: &Cluster, app: &str, key: &str, value: &str| {
        let instance = cluster.state.instance(cluster.wanted(app)[0]).unwrap();
        cluster.state.spec_of(instance).unwrap().run.parameters.contains(&(key.to_owned(), value.to_owned()))
    };
    let mut cluster = cluster();
    deploy(&mut cluster, vec![db("/shop/db"), on_network(app("/shop/web", 1), None)]);
    preview(&mut cluster, &["web"], ReleaseMode::default()).unwrap();
    let version = cluster.app("/pr/web").current.version;

    deploy(&mut cluster, vec![db("/pr/db")]);
    assert!(has(&cluster, "/pr/db", "hostname", "db-pr") && has(&cluster, "/pr/web", "dns-alias", "db:db-pr"));
    cluster.submit(Command::RestoreApp { app: id("/pr/web"), version, pin: None, force: false }).unwrap();
    cluster.settle();
    assert!(has(&cluster, "/pr/web", "dns-alias", "db:db-pr"));
    remove(&mut cluster, "/pr/db");
    deploy(&mut cluster, vec![on_network(one_off(), None)]);
    assert!(has(&cluster, "/pr/run-1/web", "dns-alias", "db:db-pr"));
}

#[test]
fn perf_copies_cannot_leave_the_preview_of_their_app() {
    let mut cluster = shop(with_gateways(RESOLVER), "db");
    preview(&mut cluster, &["web", "db"], ReleaseMode::default()).unwrap();
    for at in ["/pr/perf-1", "/shop/perf-1"] {
        let options = EnvironmentOptions { network_of: Some(id("/pr/web")), ..EnvironmentOptions::default() };
        let rejected = cluster.submit(Command::PutEnvironment { path: path(at), options, request: order(vec![]) });
        assert!(matches!(rejected, Err(Rejected::InvalidEnvironment { .. })), "{at}");
    }
}
