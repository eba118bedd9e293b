//! Applying a directory: atomicity, secrets, retries and authorization.

mod drift;
mod environments;
mod pruning;

use crate::tests::harness::{TestApi, TestResponse, app};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, PathId, Principal, Role, State, TokenOptions};
use control::truncated_sha256;
use serde_json::{Value, json};

const JSON: (&str, &str) = ("content-type", "application/json");

fn cluster() -> TestApi {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    world
}

/// Returns an app that uses the secret `/shop/key`.
fn with_key(id: &str) -> Value {
    with(app(id, 1), json!({ "env": { "KEY": { "secret": "key" } }, "secrets": { "key": { "source": "/shop/key" } } }))
}

fn with(mut object: Value, fields: Value) -> Value {
    let Value::Object(fields) = fields else { unreachable!() };
    object.as_object_mut().unwrap().extend(fields);
    object
}

/// Returns a directory with two apps, a secret that one of them uses, and a policy.
fn shop(key: &str) -> Value {
    json!({
        "directory": "shop",
        "apps": [with_key("/shop/web"), app("/shop/worker", 1)],
        "secrets": [{ "path": "/shop/key", "value": key }],
        "policies": [{ "path": "/shop", "quota": { "instances": 10 } }],
    })
}

async fn plan(world: &TestApi, body: &Value) -> Value {
    let response = world.call("POST /v3/apply/plan?strict=true", body.clone()).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

/// Plans and applies as the CLI does, and lets the deployment finish. Returns the plan.
async fn apply(world: &TestApi, body: &Value) -> Value {
    let plan = plan(world, body).await;
    let response = world.call("POST /v3/apply?strict=true", with(body.clone(), json!({ "plan": plan["token"] }))).await;
    assert_eq!(response.status, 202, "{}", response.text);
    world.fake.settle();
    plan
}

/// Sends a request under a name, which is also the token if the cluster has tokens.
async fn call_as(world: &TestApi, user: &str, line: &str, body: &Value) -> TestResponse {
    let text = if body.is_null() { String::new() } else { body.to_string() };
    world.send(line, &[JSON, ("ekiden-user", user), ("authorization", &format!("Bearer {user}"))], text).await
}

/// Lists a plan's apps with their actions.
fn actions(plan: &Value) -> Vec<String> {
    let line = |it: &Value| format!("{} {}", it["action"].as_str().unwrap(), it["id"].as_str().unwrap());
    let mut all: Vec<String> = plan["apps"].as_array().unwrap().iter().map(line).collect();
    all.sort();
    all
}

/// Returns everything that a directory can define, and the instances.
fn content(state: &State) -> String {
    let apps: Vec<_> = state.apps().map(|it| (it.current.version, &it.current.spec, &it.instances)).collect();
    let (secrets, policies): (Vec<_>, Vec<_>) = (state.secrets().collect(), state.run_policies().collect());
    format!("{apps:?} {secrets:?} {policies:?} {:?}", state.directories())
}

/// Returns the value of `/shop/key` that an app's version runs with.
fn key_of(world: &TestApi, app: &str) -> String {
    let state = world.fake.state();
    let run = state.app(&cluster::AppId::parse(app).unwrap()).unwrap().current.run;
    let value = state.secret(&PathId::parse("/shop/key").unwrap()).unwrap().at(run).unwrap().1;
    String::from_utf8(value.sealed.as_bytes().iter().map(|it| !it).collect()).unwrap()
}

fn add_token(world: &TestApi, name: &str, role: Role, scope: &str) {
    let (sum, scope) = (truncated_sha256(name), PathId::parse(scope).unwrap());
    let options =
        TokenOptions { sum, name: name.to_owned(), role, scope, for_ms: None, replaces: false, is_oidc_session: false };
    world.fake.apply(Principal::Leader, Command::AddToken { options }).unwrap();
}

#[tokio::test]
async fn applies_everything_in_one_entry_and_a_second_apply_changes_nothing() {
    let world = cluster();
    world.fake.set_image("nginx:1.25", &format!("sha256:{}", "a".repeat(64)));
    let n_entries = world.fake.log().len();
    let first = apply(&world, &shop("one")).await;
    assert_eq!((&first["changes"], &first["upToDate"]), (&json!(4), &json!(false)), "{first}");
    let by_users = world.fake.log().split_off(n_entries).into_iter().filter(|it| it.command.is_user_command());
    assert_eq!(by_users.count(), 1);
    assert_eq!(key_of(&world, "/shop/web"), "one");

    let before = content(&world.fake.state());
    let second = apply(&world, &shop("one")).await;
    assert_eq!((&second["changes"], &second["upToDate"]), (&json!(0), &json!(true)), "{second}");
    assert_eq!(content(&world.fake.state()), before);
}

#[tokio::test]
async fn rejected_app_leaves_secrets_and_policies_unchanged() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    let before = content(&world.fake.state());
    let mut body = shop("two");
    body["policies"][0]["quota"]["instances"] = json!(3);
    body["apps"][1]["instances"] = json!(5);
    let response = world.call("POST /v3/apply", body).await;
    assert!(response.status >= 400 && response.text.contains("the quota is 3"), "{}", response.text);
    assert_eq!(content(&world.fake.state()), before);
}

#[tokio::test]
async fn changed_secret_restarts_its_users_in_the_same_deployment() {
    let world = cluster();
    let mut body = shop("one");
    let labelled = |team: &str| with(with_key("/shop/api"), json!({ "labels": { "team": team } }));
    let nightly = json!({ "labels": { "EKIDEN_SCHEDULE": "0 3 * * *" }, "healthChecks": [] });
    body["apps"].as_array_mut().unwrap().extend([labelled("a"), with(with_key("/shop/report"), nightly)]);
    apply(&world, &body).await;
    world.run(with_key("/shop/by-hand")).await;
    let (web, worker) = (world.tasks("/shop/web").await, world.tasks("/shop/worker").await);

    (body["secrets"][0]["value"], body["apps"][2]) = (json!("two"), labelled("b"));
    let plan = apply(&world, &body).await;
    assert_eq!(
        actions(&plan),
        ["restart /shop/by-hand", "restart /shop/report", "restart /shop/web", "update /shop/api"]
    );
    let report = plan["apps"].as_array().unwrap().iter().find(|it| it["id"] == "/shop/report").unwrap();
    assert_eq!((&report["launches"], &report["diff"]), (&json!(0), &json!([{ "path": "/secrets/shop/key" }])));
    for app in ["/shop/web", "/shop/api", "/shop/by-hand", "/shop/report"] {
        assert_eq!(key_of(&world, app), "two", "{app}");
    }
    assert_ne!(world.tasks("/shop/web").await, web);
    assert_eq!(world.tasks("/shop/worker").await, worker);
    assert_eq!(self::plan(&world, &body).await["upToDate"], true);
}

#[tokio::test]
async fn apply_after_a_rollback_delivers_the_secret_again() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    let id = world.call("POST /v3/apply", shop("two")).await.json()["id"].as_str().unwrap().to_owned();
    assert_eq!(world.call(&format!("POST /v3/deployments/{id}/rollback"), Value::Null).await.status, 202);
    world.fake.settle();
    assert_eq!(key_of(&world, "/shop/web"), "one");
    assert_eq!(actions(&apply(&world, &shop("two")).await), ["restart /shop/web"]);
    assert_eq!(key_of(&world, "/shop/web"), "two");
}

#[tokio::test]
async fn release_command_runs_for_a_new_image_but_not_for_a_new_secret() {
    let world = cluster();
    let mut body = shop("one");
    body["apps"][0]["labels"] = json!({ "EKIDEN_RELEASE_COMMAND": "./migrate" });
    let runs = |plan: &Value| {
        plan["apps"].as_array().unwrap().iter().any(|it| it["id"] == "/shop/web-release" && it["launches"] == 1)
    };
    assert!(runs(&apply(&world, &body).await));
    finish_jobs(&world);
    assert_eq!(plan(&world, &body).await["upToDate"], true);

    body["secrets"][0]["value"] = json!("two");
    assert!(!runs(&apply(&world, &body).await));
    assert_eq!([key_of(&world, "/shop/web"), key_of(&world, "/shop/web-release")], ["two", "two"]);
    assert_eq!(plan(&world, &body).await["upToDate"], true);

    body["apps"][0]["container"]["docker"]["image"] = json!("nginx:1.26");
    assert!(runs(&plan(&world, &body).await));
    let without_web = with(body, json!({ "apps": [app("/shop/worker", 1)], "prune": true }));
    assert_eq!(actions(&apply(&world, &without_web).await), ["remove /shop/web", "remove /shop/web-release"]);
}

/// Makes the running jobs succeed.
fn finish_jobs(world: &TestApi) {
    let state = world.fake.state();
    for instance in state.instances().filter(|it| state.app(&it.app).is_some_and(|it| it.is_job())) {
        let end = cluster::Termination {
            kind: cluster::TerminationKind::Finished,
            exit_code: Some(0),
            message: String::new(),
        };
        world.fake.report(instance, model::protocol::ObservedState::Ended(end));
    }
    world.fake.settle();
}

#[tokio::test]
async fn repeated_apply_joins_the_running_deployment() {
    let world = cluster();
    world.fake.set_image("nginx:1.25", &format!("sha256:{}", "a".repeat(64)));
    apply(&world, &shop("one")).await;
    let first = world.call("POST /v3/apply", shop("two")).await.json();
    let second = world.call("POST /v3/apply", shop("two")).await.json();
    assert_eq!((&second["id"], &second["status"]), (&first["id"], &json!("running")), "{second}");
    assert_eq!(world.call("POST /v3/apply", shop("three")).await.status, 409);
    assert_eq!(key_of(&world, "/shop/web"), "two");
}

#[tokio::test]
async fn stale_plan_is_rejected() {
    for (line, change) in [
        ("PUT /v2/apps/shop/worker", json!({ "instances": 2 })),
        ("PUT /v3/secrets/shop/key", json!({ "value": "by hand" })),
        ("PUT /v3/policies/shop", json!({ "noRoot": false, "quota": { "instances": 20 } })),
        ("PUT /v2/apps/shop/old", json!({ "instances": 2 })),
    ] {
        let world = cluster();
        let mut first = shop("one");
        first["apps"].as_array_mut().unwrap().push(app("/shop/old", 1));
        apply(&world, &first).await;
        let body = with(shop("two"), json!({ "prune": true }));
        let token = plan(&world, &body).await["token"].clone();
        assert_eq!(world.call(line, change).await.status, 200);
        world.fake.settle();
        let before = content(&world.fake.state());
        let response = world.call("POST /v3/apply", with(body, json!({ "plan": token }))).await;
        assert_eq!(response.json()["code"], "E0218", "{line}: {}", response.text);
        assert_eq!(content(&world.fake.state()), before);
    }
}

#[tokio::test]
async fn command_prepared_for_another_state_is_rejected() {
    let world = cluster();
    apply(&world, &with(shop("one"), json!({ "apps": [] }))).await;
    let first = world.fake.log().into_iter().rfind(|it| it.command.is_user_command()).unwrap().command;
    let before = content(&world.fake.state());
    assert!(matches!(world.fake.apply(Principal::Leader, first), Err(cluster::Rejected::Changed { .. })));
    assert_eq!(content(&world.fake.state()), before);
}

#[tokio::test]
async fn retry_is_replayed_even_after_a_restart() {
    let world = cluster();
    let token = plan(&world, &shop("one")).await["token"].clone();
    let send = async |key: &str| {
        let body = with(shop(key), json!({ "plan": token })).to_string();
        world.send("POST /v3/apply", &[JSON, ("idempotency-key", "k")], body).await
    };
    let first = send("one").await;
    let stored: State = rmp_serde::from_slice(&rmp_serde::to_vec_named(&world.fake.state()).unwrap()).unwrap();
    assert_eq!(stored, world.fake.state());
    world.fake.restore(stored.indexed());
    let before = content(&world.fake.state());
    let again = send("one").await;
    assert_eq!((again.header("idempotency-replayed"), &again.json()["id"]), ("true", &first.json()["id"]));
    assert_eq!(send("two").await.json()["code"], wire::codes::Code::KeyTaken.name());
    assert_eq!(content(&world.fake.state()), before);
}

#[tokio::test]
async fn nothing_derived_from_a_value_is_returned_or_logged() {
    let mut seen = Vec::new();
    for value in ["correct-horse", "correct-zebra"] {
        let world = cluster();
        let plan = plan(&world, &shop(value)).await;
        let response = world.send("POST /v3/apply", &[JSON, ("idempotency-key", "k")], shop(value).to_string()).await;
        // `Debug` prints only the length of an encrypted value.
        seen.push(format!("{plan} {} {:?} {:?}", response.text, world.fake.log(), world.fake.state()));
        let invalid = with(shop(value), json!({ "secrets": [{ "path": "/a", "value": value, "base64": value }] }));
        let response = world.call("POST /v3/apply", invalid).await;
        assert!(response.status == 422 && !response.text.contains("correct"), "{}", response.text);
    }
    assert_eq!(seen[0], seen[1]);
}

#[tokio::test]
async fn caller_who_cannot_set_a_secret_cannot_test_its_value() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    add_token(&world, "root", Role::Admin, "/");
    // The first token sees the secret, because its app may use it.
    for (name, role, scope) in
        [("web", Role::Admin, "/shop/web"), ("pay", Role::Admin, "/pay"), ("viewer", Role::Viewer, "/")]
    {
        add_token(&world, name, role, scope);
        for line in ["POST /v3/apply/plan", "POST /v3/apply"] {
            let guess =
                |value: &str| json!({ "directory": "shop", "secrets": [{ "path": "/shop/key", "value": value }] });
            let (right, wrong) =
                (call_as(&world, name, line, &guess("one")).await, call_as(&world, name, line, &guess("two")).await);
            assert_eq!((right.status, &right.text), (403, &wrong.text), "{name}: {line}");
        }
    }
}

#[tokio::test]
async fn only_a_changed_policy_needs_an_admin() {
    let world = cluster();
    apply(&world, &shop("one")).await;
    add_token(&world, "root", Role::Admin, "/");
    add_token(&world, "ci", Role::Deployer, "/shop");
    add_token(&world, "owner", Role::Admin, "/shop");
    assert_eq!(call_as(&world, "ci", "POST /v3/apply", &shop("two")).await.status, 202);
    world.fake.settle();
    let before = content(&world.fake.state());
    let relaxed = with(shop("three"), json!({ "policies": [{ "path": "/shop", "quota": { "instances": 99 } }] }));
    let dropped = with(shop("three"), json!({ "policies": [], "prune": true }));
    for (user, body) in [("ci", &relaxed), ("owner", &relaxed), ("ci", &dropped), ("owner", &dropped)] {
        assert_eq!(call_as(&world, user, "POST /v3/apply", body).await.status, 403, "{user}: {body}");
    }
    assert_eq!(content(&world.fake.state()), before);
    assert_eq!(call_as(&world, "root", "POST /v3/apply", &relaxed).await.status, 202);
}

#[tokio::test]
async fn locks_and_pins_block_the_whole_change() {
    let pruned = with(shop("one"), json!({ "apps": [with_key("/shop/web")], "prune": true }));
    let mut updated = shop("two");
    updated["apps"][1]["cpus"] = json!(0.2);
    for (lock, body) in [
        (json!({ "path": "/shop/web", "reason": "incident" }), shop("two")),
        (json!({ "path": "/shop/worker", "reason": "incident" }), pruned.clone()),
        (json!({ "path": "/shop/worker", "reason": "incident", "kind": "pin" }), pruned),
        (json!({ "path": "/shop/worker", "reason": "incident", "kind": "pin" }), updated),
    ] {
        let world = cluster();
        apply(&world, &shop("one")).await;
        let locked = call_as(&world, "ops", "POST /v3/locks", &lock).await;
        assert!(locked.status < 300, "{}", locked.text);
        assert_eq!(plan(&world, &shop("one")).await["upToDate"], true, "{lock}");
        let before = content(&world.fake.state());
        assert!(plan(&world, &body).await["refused"].to_string().contains("incident"), "{lock}");
        assert_eq!(world.call("POST /v3/apply", body).await.status, 409, "{lock}");
        assert_eq!(content(&world.fake.state()), before);
    }
}
