//! One app file, deployed by the CLIs of different releases.

use crate::tests::harness::{TestApi, TestResponse};
use appfile::{Overrides, Templates};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{AppId, AppSpec, Command, Principal, Termination, TerminationKind, script_checksum, script_revision};
use model::protocol::ObservedState;
use serde_json::{Value, json};

const FILE: &str = include_str!("cli_versions/ekiden.yaml");

pub(super) const DB: &str = "/shop/db";
const WEB: &str = "/shop/web";

/// Returns what the CLIs of 0.3.0, 0.4.0 and this release send for [`FILE`].
pub(super) fn by_cli() -> [Vec<Value>; 3] {
    let parse = |text| serde_json::from_str(text).unwrap();
    [parse(include_str!("cli_versions/0.3.0.json")), parse(include_str!("cli_versions/0.4.0.json")), expand(FILE)]
}

pub(super) fn expand(file: &str) -> Vec<Value> {
    expand_with(file, Templates::default())
}

fn expand_with(file: &str, templates: Templates) -> Vec<Value> {
    let (apps, faults) = appfile::read(file, &Overrides { templates, ..Overrides::default() });
    assert_eq!(faults, []);
    apps.iter().map(|app| app.definition.to_json()).collect()
}

/// Returns this release's definitions with further keys in the declaration of [`DB`].
pub(super) fn with_keys(keys: &str) -> Vec<Value> {
    expand(&FILE.replace("db: postgres", &format!("db: {{ type: postgres, {keys} }}")))
}

pub(super) fn changed(apps: &[Value], id: &str, change: impl FnOnce(&mut Value)) -> Vec<Value> {
    let mut apps = apps.to_vec();
    change(apps.iter_mut().find(|app| app["id"] == id).unwrap());
    apps
}

pub(super) async fn created_by(apps: &[Value]) -> TestApi {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    world.fake.set_image("postgres:17", "sha256:1");
    deploy(&world, apps).await;
    world
}

pub(super) async fn send(world: &TestApi, body: Value) -> TestResponse {
    world.call("POST /v3/deploy?strict=true", body).await
}

pub(super) async fn deploy(world: &TestApi, apps: &[Value]) -> Value {
    finish(world, &send(world, json!({ "apps": apps })).await)
}

/// Completes an accepted deployment, with its release command.
#[track_caller]
pub(super) fn finish(world: &TestApi, response: &TestResponse) -> Value {
    assert!(response.status < 300, "{}", response.text);
    world.fake.settle();
    for job in world.fake.state().instances().filter(|instance| instance.app.as_str().ends_with("-release")) {
        let end = Termination { kind: TerminationKind::Finished, exit_code: Some(0), message: String::new() };
        world.fake.report(job, ObservedState::Ended(end));
    }
    world.fake.settle();
    world.fake.advance_ms(60_000);
    world.fake.settle();
    response.json()
}

pub(super) fn spec(world: &TestApi, id: &str) -> AppSpec {
    world.fake.state().app(&AppId::parse(id).unwrap()).unwrap().current.spec.clone()
}

#[test]
fn every_built_in_script_is_recognized() {
    let current = appfile::built_in_services().into_iter().map(|app| app.definition.to_json());
    for definition in by_cli().into_iter().flatten().chain(current) {
        let fields = definition.as_object().unwrap();
        let spec =
            wire::parse::app(&wire::parse::app_id(fields).unwrap(), fields, &cluster::Settings::default()).unwrap().0;
        for script in spec.scripts().filter(|_| spec.backing_service().is_some()) {
            let checksum = script_checksum(script);
            assert!(script_revision(script).is_some(), "add {checksum:#x} to service_template.rs for:\n{script}");
        }
    }
}

#[tokio::test]
async fn an_unchanged_file_changes_nothing_whichever_cli_deploys_it() {
    for (creator, created) in by_cli().iter().enumerate() {
        let world = created_by_own_server(created).await;
        let versions = || world.fake.state().apps().map(|app| app.current.clone()).collect::<Vec<_>>();
        let before = versions();
        for (cli, apps) in by_cli().iter().enumerate() {
            let plan = world.call("POST /v3/plan?strict=true", json!({ "apps": apps })).await.json();
            assert_eq!(plan["changes"], 0, "{creator} then {cli}: {plan}");
            let deployed = finish(&world, &send(&world, json!({ "apps": apps, "refresh": true })).await);
            assert_eq!(deployed.to_string().contains("ekiden service upgrade /shop/db"), creator < 2, "{deployed}");
            finish(&world, &world.call("POST /v3/apply", json!({ "directory": "shop", "apps": apps })).await);
            finish(&world, &world.call("PUT /v2/apps?partialUpdate=false", json!(apps)).await);
            assert_eq!(versions(), before, "{creator} then {cli}");
        }
    }
}

/// Stores the definitions as they are, as the servers of their release did.
pub(super) async fn created_by_own_server(apps: &[Value]) -> TestApi {
    let log = created_by(apps).await.fake.log();
    let deploy = log.into_iter().map(|entry| entry.command).find(|command| matches!(command, Command::Deploy { .. }));
    let Some(Command::Deploy { mut request }) = deploy else { unreachable!() };
    let world = created_by(&[crate::tests::harness::app("/other", 0)]).await;
    for ((spec, _), app) in request.apps.iter_mut().zip(apps) {
        let digests = spec.run.digests.clone();
        *spec = wire::parse::app(&spec.id, app.as_object().unwrap(), world.fake.state().settings()).unwrap().0;
        spec.run.digests = digests;
    }
    world.fake.apply(Principal::Leader, Command::Deploy { request }).unwrap();
    finish(&world, &world.call("GET /v2/apps", Value::Null).await);
    world
}

#[tokio::test]
async fn a_change_from_an_older_cli_takes_effect_with_the_newer_template() {
    let [first, second, _] = by_cli();
    let world = created_by_own_server(&second).await;
    let tasks = (world.tasks(DB).await, world.tasks(WEB).await);
    deploy(&world, &changed(&first, DB, |db| db["labels"]["EKIDEN_BACKUP_SCHEDULE"] = json!("@daily"))).await;
    assert!(spec(&world, DB).policy.settings.backup_schedule.is_set());
    assert_eq!((world.tasks(DB).await, world.tasks(WEB).await), tasks);

    deploy(&world, &changed(&first, DB, |db| db["mem"] = json!(700))).await;
    let (mut resized, expected) = (spec(&world, DB), spec(&created_by(&with_keys("mem: 700")).await, DB));
    // The two clusters allocate different service ports.
    resized.run.ports.clone_from(&expected.run.ports);
    assert_eq!(resized, expected);
}

#[tokio::test]
async fn an_older_cli_cannot_remove_what_it_does_not_know() {
    for (keys, key) in
        [("replicas: 1", "replicas"), ("user: root", "user"), ("backup: { continuous: true }", "backup.continuous")]
    {
        let world = created_by(&by_cli()[2]).await;
        // Replicas need current agents.
        for known in world.fake.state().nodes() {
            let mut node = cluster::NodeDescription::clone(&known.description);
            node.versions.insert(cluster::PROTOCOL_REVISION_KEY.to_owned(), cluster::PROTOCOL_REVISION.to_string());
            world.fake.apply(Principal::Agent(node.id.clone()), Command::Register { node }).unwrap();
        }
        deploy(&world, &with_keys(keys)).await;
        let refused = send(&world, json!({ "apps": by_cli()[0], "force": true })).await;
        assert!(refused.status == 422 && refused.text.contains(&format!("has `{key}`")), "{}", refused.text);
        finish(&world, &send(&world, json!({ "apps": by_cli()[1], "force": true })).await);
    }
}

#[tokio::test]
async fn an_upgrade_gives_every_type_the_newest_template_and_a_rollback_keeps_it() {
    let [first, second, current] = by_cli();
    let newest = created_by(&current).await;
    for apps in [first, second] {
        let world = created_by_own_server(&apps).await;
        for app in world.fake.state().apps().filter(|app| app.current.spec.backing_service().is_some()) {
            let id = app.id.as_str();
            finish(&world, &send(&world, json!({ "apps": [{ "id": id, "set": {} }], "upgradeServices": true })).await);
            if app.current.spec.is_service_with_data() {
                let rollback =
                    Command::RestoreApp { app: app.id.clone(), version: app.current.version, pin: None, force: false };
                world.fake.apply(Principal::Leader, rollback).unwrap();
            }
            let (mut upgraded, expected) = (spec(&world, id), spec(&newest, id));
            upgraded.run.ports.clone_from(&expected.run.ports);
            assert_eq!(upgraded, expected);
        }
    }
}

#[tokio::test]
async fn an_operators_scripts_are_never_replaced() {
    let world = created_by_own_server(&by_cli()[1]).await;
    let mut templates = Templates::default();
    templates.add("postgres", "app: { run: exec postgres, data: { dump: pg_dump --format custom } }").unwrap();
    deploy(&world, &expand_with(FILE, templates)).await;
    let db = spec(&world, DB);
    assert_eq!((db.run.cmd.as_deref(), db.run.user.as_deref()), (Some("exec postgres"), None));
    assert_eq!(db.policy.settings.data_dump.text(), Some("pg_dump --format custom"));
}

#[tokio::test]
async fn the_parts_of_a_url_keep_their_precedence_over_the_image() {
    for (creator, created) in by_cli().iter().enumerate() {
        for (cli, apps) in by_cli().iter().enumerate() {
            let world = created_by(created).await;
            deploy(&world, &changed(apps, WEB, |web| web["container"]["docker"]["image"] = json!("web:2"))).await;
            let run = spec(&world, "/shop/web-release").run;
            let has_parts = creator + cli > 0;
            assert_eq!(run.secret_env.contains_key("DATABASE_PASSWORD"), has_parts, "{creator} then {cli}");
            assert_eq!(
                run.default_variables().contains("DATABASE_HOST"),
                has_parts && creator != 1,
                "{creator} then {cli}"
            );
            assert!(!run.default_variables().contains("REDIS_HOST"), "{creator} then {cli}");
        }
    }
}

#[tokio::test]
async fn a_part_that_a_user_sets_overrides_the_image() {
    for created in by_cli() {
        let world = created_by(&created).await;
        deploy(&world, &expand(&FILE.replace("env: {", "env: { DATABASE_HOST: db,"))).await;
        deploy(&world, &[json!({ "id": WEB, "set": { "env": { "DATABASE_PORT": "6432" } } })]).await;
        let run = spec(&world, WEB).run;
        assert_eq!([&run.env["DATABASE_HOST"], &run.env["DATABASE_PORT"]], ["db", "6432"]);
        assert!(!run.default_variables().iter().any(|name| name == "DATABASE_HOST" || name == "DATABASE_PORT"));
    }
}

#[tokio::test]
async fn a_promotion_by_an_older_cli_is_completed_or_refused() {
    let apps = &by_cli()[0];
    let world = created_by(apps).await;
    let promote = async |name: &str, file: String| {
        let content = json!({ "file": file, "files": { "./a.conf": { "": { "content": "a" } } } });
        finish(&world, &world.call(&format!("PUT /v3/releases/shop/{name}"), json!({ "content": content })).await);
        let (release, comment) = (format!("/shop/{name}"), format!("release {name}"));
        // The fake agents cannot mount files, so the first promotion keeps its lock.
        let body = json!({ "apps": apps, "release": release, "environment": "a", "comment": comment, "force": true });
        send(&world, body).await
    };
    finish(&world, &promote("1", format!("{FILE}    files: {{ /etc/a.conf: ./a.conf }}")).await);
    assert_eq!(spec(&world, WEB).run.files.len(), 1);
    finish(&world, &promote("2", format!("{FILE}    routeUnhealthy: true")).await);
    let web = spec(&world, WEB);
    assert!(web.policy.settings.route_unhealthy.is_set() && web.run.files.is_empty());
    let refused = promote("3", FILE.replace("db: postgres", "db: { type: postgres, replicas: 2 }")).await;
    assert!(refused.status == 422 && refused.text.contains("has `replicas`"), "{}", refused.text);
}

#[tokio::test]
async fn this_cli_can_keep_the_templates_for_older_servers() {
    let [first, _, current] = by_cli();
    let world = created_by(&first).await;
    for requested in current.iter().filter(|app| app["user"].is_string()) {
        let id = requested["id"].as_str().unwrap();
        let deployed = world.call(&format!("GET /v2/apps{id}"), Value::Null).await.json();
        let (kept, stored) =
            (wire::definition::with_deployed_template(requested, &deployed["app"]).unwrap(), spec(&world, id));
        let kept = wire::parse::app(&stored.id, &kept, world.fake.state().settings()).unwrap().0;
        assert!(kept.keeps_containers(&stored) && kept.policy == stored.policy, "{id}");
    }
}
