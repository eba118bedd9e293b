//! A preview runs no job that could change its base's data.

use crate::job_runs::release_commands::{deploy, job, order};
use crate::service_names::{calling, database, preview, put_environment, with_gateways};
use crate::support::{Cluster, app, id};
use cluster::copies::ReleaseMode;
use cluster::gateway::NameMode;
use cluster::*;

const ONCE: (&str, &str) = ("EKIDEN_JOB", "true");
const HOURLY: (&str, &str) = ("EKIDEN_SCHEDULE", "@hourly");
const RELEASE: (&str, &str) = ("EKIDEN_RELEASE_COMMAND", "migrate");

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

/// `/shop` with two databases, a web app and `task`.
fn shop(task: AppSpec) -> Cluster {
    let mut cluster = with_gateways(NameMode::Aliases);
    let sealed = Ciphertext::new(vec![1]);
    cluster.submit(Command::SetSecret { path: path("/shop/url"), sealed, restart: false, force: false }).unwrap();
    let mut apps = Vec::from(["/shop/db", "/shop/search"].map(|name| database(name, HostPortSpec::None)));
    apps.extend([app("/shop/web", 1), task]);
    deploy(&mut cluster, apps);
    cluster
}

fn allow(cluster: &mut Cluster, is_allowed: bool) {
    let options = EnvironmentOptions { allows_base_migration: Some(is_allowed), ..EnvironmentOptions::default() };
    cluster.submit(Command::PutEnvironment { path: path("/pr"), options, request: order(Vec::new()) }).unwrap();
}

fn put(cluster: &mut Cluster, spec: AppSpec) -> Result<(), String> {
    let command = Command::PutApps { apps: vec![(spec, Expect::Any)], force: true };
    cluster.submit(command).map(drop).map_err(|rejected| rejected.to_string())
}

#[test]
fn a_job_needs_a_copy_of_the_database_however_it_finds_it() {
    let ways: [fn(AppSpec) -> AppSpec; 6] = [
        |spec| calling(spec, "postgres://app@db/app"),
        |spec| calling(spec, "${service.db}"),
        |spec| calling(spec, "db.shop.ekiden.internal"),
        |mut spec| {
            spec.run.args = vec!["psql -h db".to_owned()];
            spec
        },
        |spec| {
            let mut spec = calling(spec, "search");
            spec.run.secrets = [("url".to_owned(), path("/shop/url"))].into();
            spec.run.secret_env = [("DATABASE_URL".to_owned(), "url".to_owned())].into();
            spec
        },
        |spec| spec,
    ];
    for (n, way) in ways.into_iter().enumerate() {
        for kind in [ONCE, HOURLY, RELEASE] {
            let mut cluster = shop(way(job("/shop/task", kind)));
            let why = preview(&mut cluster, &["task", "search"], ReleaseMode::default()).unwrap_err();
            assert!(why.contains("--data db="), "{n} {kind:?}: {why}");
            preview(&mut cluster, &["web", "search"], ReleaseMode::default()).unwrap();
            for name in ["/pr/task", "/pr/new", "/pr/run-1/web", "/pr/db-release"] {
                let why = put(&mut cluster, way(job(name, kind))).unwrap_err();
                assert!(why.contains("could change '/shop/db'"), "{n} {kind:?} {name}: {why}");
            }
            assert_eq!(preview(&mut cluster, &["task", "db"], ReleaseMode::default()), Ok(()), "{n} {kind:?}");
        }
    }
}

#[test]
fn copies_of_other_databases_do_not_excuse_an_external_one() {
    let task = |name, host: &str| {
        let mut spec = job(name, ONCE);
        spec.run.env = [("DATABASE_URL".to_owned(), format!("postgres://{host}/app"))].into();
        spec
    };
    let mut cluster = shop(task("/shop/task", "main.example"));
    let why = preview(&mut cluster, &["task", "db", "search"], ReleaseMode::default()).unwrap_err();
    assert!(why.contains("DATABASE_URL"), "{why}");
    put_environment(&mut cluster, "/pr", "/shop", vec![task("/pr/task", "branch.example")]).unwrap();
    assert!(put(&mut cluster, task("/pr/task", "db")).is_err());
}

#[test]
fn a_job_cannot_write_to_a_directory_of_the_base() {
    let mounting = |mut spec: AppSpec, host_path: &str, mode| {
        spec.run.volumes = vec![Volume::Host(HostVolume {
            container_path: "/files".to_owned(),
            host_path: host_path.to_owned(),
            mode,
        })];
        spec
    };
    let mut cluster = shop(mounting(app("/shop/files", 1), "/srv/files", VolumeMode::Rw));
    preview(&mut cluster, &["db", "search"], ReleaseMode::default()).unwrap();
    for directory in ["/srv", "/srv/files/", "/srv/files/a"] {
        let why = put(&mut cluster, mounting(job("/pr/clean", ONCE), directory, VolumeMode::Rw)).unwrap_err();
        assert!(why.contains("read-only"), "{why}");
        put(&mut cluster, mounting(job("/pr/clean", ONCE), directory, VolumeMode::Ro)).unwrap();
    }
}

#[test]
fn a_skipped_job_starts_only_with_permission() {
    let mut cluster = shop(calling(job("/shop/task", ONCE), "db"));
    preview(&mut cluster, &["task"], ReleaseMode::Skip).unwrap();
    assert!(cluster.app("/pr/task").run().is_none());
    let start = crate::job_runs::release_commands::scale("/pr/task", 1);
    assert!(matches!(cluster.submit(start.clone()), Err(Rejected::ReleaseCommand { .. })));

    let mut one_off = job("/pr/run-1/task", ONCE);
    one_off.policy.add_labels([("EKIDEN_ALLOW_BASE_MIGRATION", "true")]);
    put(&mut cluster, one_off).unwrap();
    allow(&mut cluster, true);
    cluster.submit(start).unwrap();
    cluster.settle();
    assert!(cluster.app("/pr/task").run().is_some());
}

#[test]
fn a_schedule_stops_when_the_permission_ends() {
    for is_allowed in [true, false] {
        let mut cluster = shop(app("/shop/worker", 1));
        preview(&mut cluster, &["web"], ReleaseMode::default()).unwrap();
        allow(&mut cluster, true);
        deploy(&mut cluster, vec![calling(job("/pr/task", HOURLY), "db")]);
        allow(&mut cluster, is_allowed);
        let at = cluster.app("/pr/task").current.version.plus_ms(3_600_000);
        cluster.submit(Command::Execute { steps: vec![Step::Tick { app: id("/pr/task"), at }] }).unwrap();
        assert_eq!(cluster.app("/pr/task").run().is_some(), is_allowed);
        if !is_allowed {
            let skipped = cluster.app("/pr/task").runs.as_ref().unwrap().past.back().unwrap().end.as_ref().unwrap();
            assert_eq!((skipped.code, skipped.text.as_str()), (Some(model::RunSkip::BaseData), ""));
            assert_eq!(skipped.message(), "it could change data that the preview shares with its base");
        }
        assert_eq!(cluster.submit(Command::RestartApp { app: id("/pr/task"), force: true }).is_ok(), is_allowed);
    }
}
