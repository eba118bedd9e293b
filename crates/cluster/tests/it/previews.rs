//! Previews of an app with a database: traffic, release commands and secrets.

use crate::job_runs::release_commands::{JOB, cluster, deploy, exit, images, order, web};
use crate::support::{Cluster, app, id, image};
use cluster::copies::{CopyOptions, ReleaseMode, copies};
use cluster::*;
use std::collections::BTreeMap;

const PREVIEW: &str = "/previews/pr-7";

fn path(text: &str) -> PathId {
    PathId::parse(text).unwrap()
}

fn on_network(mut spec: AppSpec, hostname: &str) -> AppSpec {
    spec.run.network = Network::Container { name: "shop".to_owned(), labels: BTreeMap::new() };
    spec.run.parameters = vec![("hostname".to_owned(), hostname.to_owned())];
    spec
}

fn stateful(name: &str, tag: &str) -> AppSpec {
    let mut spec = on_network(image(app(&format!("/shop/{name}"), 1), tag), name);
    let volume = PersistentVolume { container_path: "/data".to_owned(), size_mib: 10, mode: VolumeMode::Rw };
    spec.run.volumes = vec![Volume::Persistent(volume)];
    spec
}

/// A project whose web app has this `DATABASE_URL` and a password in a secret.
fn shop(url: &str, others: Vec<AppSpec>) -> Cluster {
    let mut cluster = cluster();
    let secret = path("/shop/password");
    cluster
        .submit(Command::SetSecret {
            path: secret.clone(),
            sealed: Ciphertext::new(vec![1]),
            restart: false,
            force: false,
        })
        .unwrap();
    let mut web = on_network(web("shop:1"), "web");
    web.run.env = [("DATABASE_URL", url), ("CACHE", "redis://cache")].map(|(a, b)| (a.to_owned(), b.to_owned())).into();
    web.run.secrets = [("password".to_owned(), secret)].into();
    deploy(&mut cluster, others.into_iter().chain([web]).collect());
    exit(&mut cluster, JOB, 0);
    cluster
}

fn usual_shop() -> Cluster {
    shop("postgres://app@db/app", vec![stateful("db", "postgres:17"), stateful("cache", "redis:7")])
}

fn copy(cluster: &Cluster, to: &str, apps: &[&str], mode: ReleaseMode) -> Result<Vec<AppSpec>, String> {
    let requested =
        |app: &str| CopyOptions { image: (app == "web").then(|| "shop:pr".to_owned()), ..CopyOptions::default() };
    let requests = apps.iter().map(|it| (id(it), requested(it))).collect();
    copies(&cluster.state, &path("/shop"), &path(to), &requests, false, mode).map_err(|it| it[0].why.clone())
}

fn put(to: &str, apps: Vec<AppSpec>) -> Command {
    let options = EnvironmentOptions { base: Some(path("/shop")), ..EnvironmentOptions::default() };
    Command::PutEnvironment { path: path(to), options, request: order(apps) }
}

fn parameters(cluster: &Cluster, app: &str) -> Vec<String> {
    let run = &cluster.app(&format!("{PREVIEW}/{app}")).current.spec.run;
    run.parameters.iter().map(|(key, value)| format!("{key}={value}")).collect()
}

#[test]
fn copies_get_their_own_hostnames_and_find_each_other() {
    let mut cluster = usual_shop();
    let apps = copy(&cluster, PREVIEW, &["web"], ReleaseMode::Skip).unwrap();
    cluster.submit(put(PREVIEW, apps)).unwrap();
    cluster.settle();
    let web = ["hostname=web-pr-7-previews", "dns-alias=web:web-pr-7-previews", "dns-alias=db:db-pr-7-previews"];
    assert_eq!(parameters(&cluster, "web"), web[..2]);

    // The web app is redeployed, so that it stops using the base's database.
    let apps = copy(&cluster, PREVIEW, &["db"], ReleaseMode::default()).unwrap();
    cluster.submit(put(PREVIEW, apps)).unwrap();
    assert_eq!(parameters(&cluster, "web"), web);
    assert_eq!(parameters(&cluster, "db")[0], "hostname=db-pr-7-previews");
}

#[test]
fn release_command_runs_with_the_image_and_database_of_the_preview() {
    let mut cluster = usual_shop();
    assert!(copy(&cluster, PREVIEW, &["web", "db"], ReleaseMode::default()).unwrap_err().contains("'/shop/cache'"));
    let apps = copy(&cluster, PREVIEW, &["web", "db", "cache"], ReleaseMode::default()).unwrap();
    cluster.submit(put(PREVIEW, apps)).unwrap();
    cluster.settle();
    assert_eq!(images(&cluster, "/previews/pr-7/web-release"), ["shop:pr"]);
    assert_eq!(images(&cluster, "/previews/pr-7/web").len(), 0);
    assert_eq!(
        parameters(&cluster, "web-release"),
        ["dns-alias=cache:cache-pr-7-previews", "dns-alias=db:db-pr-7-previews", "dns-alias=web:web-pr-7-previews"]
    );
}

#[test]
fn rejects_release_command_that_could_migrate_the_base() {
    let db = || vec![stateful("db", "postgres:17")];
    let mut published = db();
    published[0].run.ports[0].host_port = HostPortSpec::Fixed(5432);
    for (url, base, apps) in [
        ("postgres://db/app", db(), &["web"][..]),
        ("postgres://db/app", db(), &["web-release"]),
        ("postgres://db-shop.service.consul/app", db(), &["web"]),
        ("postgres://10.0.0.1:5432/app", published, &["web", "db"]),
        ("postgres://rds.example.com/app", Vec::new(), &["web"]),
    ] {
        let cluster = shop(url, base);
        let why = copy(&cluster, PREVIEW, apps, ReleaseMode::default()).unwrap_err();
        assert!(why.contains("--allow-base-migration"), "{url}: {why}");
        assert!(copy(&cluster, PREVIEW, apps, ReleaseMode::AllowBase).is_ok(), "{url}");
    }
}

#[test]
fn no_option_accepts_a_fixed_address_of_a_copied_database() {
    let mut cluster = shop("postgres://db-shop.service.consul/app", vec![stateful("db", "postgres:17")]);
    let why = copy(&cluster, PREVIEW, &["web", "db"], ReleaseMode::default()).unwrap_err();
    assert!(why.contains("the Consul name of '/shop/db'") && !why.contains("--"), "{why}");
    for mode in [ReleaseMode::Skip, ReleaseMode::AllowBase] {
        let apps = copy(&cluster, PREVIEW, &["web", "db"], mode).unwrap();
        assert!(matches!(cluster.submit(put(PREVIEW, apps)), Err(Rejected::InvalidEnvironment { .. })));
    }
}

#[test]
fn preview_uses_base_secrets_only_for_authorized_callers() {
    let mut cluster = usual_shop();
    let mut user = |name: &str, role, scope: &str| {
        let sum = Hash128(name.len() as u64, 0);
        let options = TokenOptions {
            name: name.to_owned(),
            sum,
            role,
            scope: path(scope),
            for_ms: None,
            replaces: false,
            is_oidc_session: false,
        };
        cluster.submit(Command::AddToken { options }).unwrap();
        Principal::User { address: String::new(), name: name.to_owned(), token: Some(sum) }
    };
    let (admin, ci, guest) = (
        user("root", Role::Admin, "/"),
        user("ci", Role::Deployer, "/shop"),
        user("guest", Role::Deployer, "/previews"),
    );
    for (caller, to) in [(admin, PREVIEW), (ci.clone(), "/shop/previews/pr-8")] {
        let apps = copy(&cluster, to, &["web"], ReleaseMode::Skip).unwrap();
        cluster.apply_as(caller, put(to, apps)).unwrap();
    }
    assert_eq!(cluster.state.users_of(&path("/shop/password")).len(), 4, "the base's app and job, and both previews");

    let rotate = Command::SetSecret {
        path: path("/shop/password"),
        sealed: Ciphertext::new(vec![2]),
        restart: true,
        force: true,
    };
    let rotation = cluster.apply_as(ci.clone(), rotate).unwrap().deployment.unwrap();
    assert!(!cluster.state.deployment(rotation).unwrap().changes.contains_key(&id("/previews/pr-7/web")));

    let thief = AppSpec { id: id("/previews/pr-7/thief"), ..cluster.app("/previews/pr-7/web").current.spec.clone() };
    let rejected = cluster.apply_as(guest, Command::Deploy { request: order(vec![thief]) });
    assert!(matches!(rejected, Err(Rejected::SecretOutOfScope { .. })), "{rejected:?}");

    let instance = cluster.wanted("/shop/db")[0];
    cluster.apply_as(ci, Command::RecordExec { instance, command: format!("{SNAPSHOT_COMMAND}/shop/db") }).unwrap();
}
