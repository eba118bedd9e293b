//! Creating, showing, extending and removing environments, and request validation.

use crate::tests::harness::{TestApi, app};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, Principal};
use serde_json::{Value, json};

/// `/staging` with an `api` that calls a `worker`.
async fn staging() -> TestApi {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    let mut worker = app("/staging/pay/worker", 1);
    worker["container"]["portMappings"][0]["hostPort"] = json!(9002);
    world.run(worker).await;
    let mut api = app("/staging/pay/api", 2);
    api["env"] = json!({ "WORKER": "http://${service.worker}/" });
    world.run(api).await;
    world
}

#[tokio::test]
async fn preview_lifecycle() {
    let world = staging().await;
    let path = "/v3/environments/previews/pr-1";
    let requested = json!({
        "base": "/staging", "ttl": "72h", "link": "https://git.example/pay/1",
        "apps": { "pay/api": { "image": "api:pr-1", "env": { "LEVEL": "debug" } } },
    });
    let made = world.call(&format!("PUT {path}"), requested.clone()).await;
    assert_eq!((made.status, &made.json()["changes"][0]["action"]), (202, &json!("create")), "{}", made.text);
    assert_eq!(made.header("marathon-deployment-id"), made.json()["id"]);
    world.fake.settle();
    let shown = world.call(&format!("GET {path}"), Value::Null).await.json();
    let app = &shown["apps"][0];
    assert_eq!(
        (&shown["base"], &shown["ending"], &shown["link"]),
        (&json!("/staging"), &json!(false), &requested["link"])
    );
    assert_eq!((&app["id"], &app["image"]), (&json!("/previews/pr-1/pay/api"), &json!("api:pr-1")));
    assert_eq!(
        (&app["status"], &app["services"]),
        (&json!("running"), &json!(["api-pay-pr-1-previews.service.consul"]))
    );
    assert_eq!(app["addresses"].as_array().map(Vec::len), Some(1), "a copy defaults to one instance");
    let printed = world.call("GET /v2/apps/previews/pr-1/pay/api", Value::Null).await.json();
    assert_eq!(printed["app"]["env"], json!({ "LEVEL": "debug", "WORKER": "http://${service.worker}/" }), "as written");

    let again = world.call(&format!("PUT {path}"), requested).await.json();
    assert_eq!((&again["status"], &again["changes"]), (&json!("succeeded"), &json!([])), "{again}");
    let extended = world.call(&format!("PUT {path}"), json!({ "ttl": "80h" })).await;
    assert!(extended.status == 200 && extended.json()["until"].as_str() > shown["until"].as_str(), "{}", extended.text);
    let list = world.call("GET /v3/environments", Value::Null).await.json();
    assert_eq!(list["environments"], json!([extended.json()]));

    let ended = world.call(&format!("DELETE {path}"), Value::Null).await;
    assert_eq!((ended.status, &ended.json()["changes"][0]["action"]), (202, &json!("remove")));
    assert_eq!(world.call(&format!("GET {path}"), Value::Null).await.json()["ending"], true);
    world.fake.settle();
    for method in ["GET", "DELETE"] {
        let gone = world.call(&format!("{method} {path}"), Value::Null).await;
        assert_eq!((gone.status, &gone.json()["code"]), (404, &json!("E0219")), "{method}");
    }
}

/// Adds `/staging/db`, which has a volume.
async fn add_database(world: &TestApi) {
    let mut db = app("/staging/db", 1);
    db["container"]["volumes"] = json!([{ "containerPath": "data", "mode": "RW", "persistent": { "size": 10 } }]);
    world.run(db).await;
}

#[tokio::test]
async fn pins_the_snapshot_that_is_newest_at_the_request() {
    let world = staging().await;
    world.fake.set_logs("n1", Vec::new());
    world.fake.set_logs("n2", Vec::new());
    add_database(&world).await;
    let mut taken = Vec::new();
    for _ in 0..2 {
        world.fake.advance_ms(1000);
        taken.push(world.take_snapshot(json!({ "app": "/staging/db" })).await.json()["id"].clone());
        let body = json!({ "base": "/staging", "apps": { "db": { "data": "/staging/db" } } });
        let response = world.call("PUT /v3/environments/pr", body).await;
        assert_eq!(response.status, 202, "{}", response.text);
        world.fake.settle();
        let copy = world.call("GET /v2/apps/pr/db", Value::Null).await.json();
        assert_eq!(copy["app"]["labels"]["EKIDEN_DATA"], taken[0], "an existing copy is not restarted");
    }
    assert_eq!(world.call("POST /v3/imports/pr/db", json!({ "reset": true })).await.json()["snapshot"], taken[1]);
}

#[tokio::test]
async fn rejects_a_secret_with_a_fixed_address_of_copied_data() {
    let world = staging().await;
    add_database(&world).await;
    let set_url = async |host: &str| {
        let body = json!({ "value": format!("postgres://app:hunter2@{host}/app") });
        assert!(world.call("PUT /v3/secrets/staging/url", body).await.status < 300);
    };
    set_url("db-staging.service.consul").await;
    let mut web = app("/staging/web", 1);
    web["secrets"] = json!({ "url": { "source": "staging/url" } });
    web["env"] = json!({ "DATABASE_URL": { "secret": "url" } });
    world.run(web).await;
    let copy = async |app: &str| {
        let response = world.call("PUT /v3/environments/pr", json!({ "base": "/staging", "apps": { app: {} } })).await;
        world.fake.settle();
        response
    };
    assert_eq!(copy("web").await.status, 202, "the preview shares the database");
    let rejected = copy("db").await;
    let is_explained = rejected.text.contains("its secret '/staging/url' has the Consul name of '/staging/db'");
    assert!(rejected.status == 409 && is_explained && !rejected.text.contains("hunter2"), "{}", rejected.text);
    set_url("db").await;
    assert_eq!(copy("db").await.status, 202);
}

#[tokio::test]
async fn preview_resumes_with_previous_instance_count() {
    let world = staging().await;
    let put = async |body: Value| world.call("PUT /v3/environments/previews/pr-1", body).await;
    let instances = async || {
        let app = world.call("GET /v2/apps/previews/pr-1/pay/api", Value::Null).await.json();
        app["app"]["instances"].clone()
    };
    put(json!({ "base": "/staging", "apps": { "pay/api": { "instances": 2 } } })).await;
    world.fake.settle();
    let resting = put(json!({ "sleepAfter": "8h" })).await.json();
    assert!(resting["sleepsAt"].is_string() && resting["asleep"] == false, "{resting}");

    let slept = put(json!({ "asleep": true })).await;
    assert_eq!((slept.status, &slept.json()["changes"][0]["action"]), (202, &json!("scale")), "{}", slept.text);
    world.fake.settle();
    let shown = world.call("GET /v3/environments/previews/pr-1", Value::Null).await.json();
    assert_eq!((&shown["asleep"], &shown["sleepsAt"], instances().await), (&json!(true), &Value::Null, json!(0)));
    assert_eq!(put(json!({ "asleep": true })).await.json(), shown, "suspending is idempotent");

    assert_eq!(put(json!({ "asleep": false })).await.status, 202);
    world.fake.settle();
    let woken = put(json!({ "sleepAfter": "0s" })).await.json();
    assert_eq!((&woken["asleep"], &woken["sleepsAt"], instances().await), (&json!(false), &Value::Null, json!(2)));
}

#[tokio::test]
async fn reports_environment_errors_with_field_paths() {
    let world = staging().await;
    for (body, status, reported) in [
        (json!({ "base": "/staging", "tll": "1h" }), 422, vec!["/tll"]),
        (json!({ "base": "/staging", "ttl": "91d", "link": "x" }), 422, vec!["/ttl", "/link"]),
        (json!({ "asleep": true, "full": true, "sleepAfter": "soon" }), 422, vec!["/asleep", "/sleepAfter"]),
        (json!({ "apps": { "pay/api": {} } }), 422, vec!["/base"]),
        (json!({ "base": "/nothing", "full": true }), 404, vec!["E0204"]),
        (
            json!({ "base": "/staging", "apps": { "pay/apy": {}, "pay/api": { "image": "A B" } } }),
            422,
            vec!["/apps/pay/api/image"],
        ),
        (json!({ "base": "/staging", "apps": { "pay/apy": {}, "x": {} } }), 422, vec!["/apps/pay/apy", "/apps/x"]),
    ] {
        let response = world.call("PUT /v3/environments/previews/pr-1", body.clone()).await;
        assert_eq!(response.status, status, "{body}: {}", response.text);
        for it in reported {
            assert!(response.text.contains(&format!("\"{it}\"")), "{body}: {}", response.text);
        }
    }
    let taken = world.call("PUT /v3/environments/staging", json!({})).await;
    assert_eq!((taken.status, &taken.json()["code"]), (409, &json!("E0220")), "{}", taken.text);
    let mut caller = app("/staging/pay/caller", 1);
    caller["env"] = json!({ "A": "${service.wrker}", "B": "${service.api}" });
    let named = world.call("POST /v3/deploy", json!({ "apps": [caller] })).await.json();
    assert_eq!(named["code"], "E0148", "{named}");
    let detail = named["detail"].as_str().unwrap();
    assert!(detail.contains("'${service.wrker}'") && detail.contains("use '${service.api.host}'"), "{detail}");
}

#[tokio::test]
async fn a_database_in_an_inherited_secret_needs_permission() {
    let world = staging().await;
    world.call("PUT /v3/secrets/staging/store", json!({ "value": "postgres://app:hush@main.example/app" })).await;
    let job = |id: &str| {
        json!({
            "id": id, "container": { "docker": { "image": "a" } }, "labels": { "EKIDEN_SCHEDULE": "@daily" },
            "env": { "STORE": { "secret": "store" } }, "secrets": { "store": { "source": "/staging/store" } },
        })
    };
    assert_eq!(world.call("POST /v2/apps", job("/staging/clean")).await.status, 201);
    let put = "PUT /v3/environments/pr";
    let refused = world.call(put, json!({ "base": "/staging", "apps": { "clean": {} } })).await;
    assert!(refused.text.contains("through 'STORE'") && !refused.text.contains("hush"), "{}", refused.text);
    let allowed = json!({ "base": "/staging", "apps": { "clean": {}, "pay/api": {} }, "allowBaseMigration": true });
    assert_eq!(world.call(put, allowed).await.status, 202);
    world.fake.settle();

    let shown = world.call(put, json!({ "ttl": "1h" })).await.json();
    let shared =
        json!([{ "kind": "app", "name": "/staging/pay/worker" }, { "kind": "secret", "name": "/staging/store" }]);
    assert_eq!((&shown["shared"], &shown["allowBaseMigration"]), (&shared, &json!(true)));
    world.call(put, json!({ "apps": { "pay/api": {} } })).await;
    assert!(world.call("POST /v2/apps", job("/pr/other")).await.text.contains("through 'STORE'"));
}
