//! Setting, using and listing secrets without exposing their values.

use crate::tests::harness::{TestApi, app};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, Principal};
use serde_json::{Value, json};

const VALUE: &str = "correct-horse";

/// Returns an app that uses a secret as a variable and as a file.
fn app_with_secret(id: &str, source: &str) -> Value {
    let mut it = app(id, 1);
    it["env"] = json!({ "A": "b", "PASSWORD": { "secret": "db" } });
    it["secrets"] = json!({ "db": { "source": source } });
    it["container"]["volumes"] = json!([{ "containerPath": "/run/db", "secret": "db" }]);
    it
}

async fn set(world: &TestApi, path: &str, body: Value) -> (u16, Value) {
    let response = world.call(&format!("PUT /v3/secrets/{path}"), body).await;
    (response.status, response.json())
}

#[tokio::test]
async fn secret_lifecycle_never_exposes_value() {
    let world = TestApi::new();
    let (status, made) = set(&world, "pay/db", json!({ "value": VALUE })).await;
    assert_eq!((status, &made["path"], &made["users"]), (201, &json!("/pay/db"), &json!([])), "{made}");
    world.run(app_with_secret("/pay/api", "pay/db")).await;
    let read = world.call("GET /v2/apps/pay/api", Value::Null).await.json()["app"].clone();
    assert_eq!(read["env"], json!({ "A": "b", "PASSWORD": { "secret": "db" } }));
    assert_eq!(read["secrets"], json!({ "db": { "source": "/pay/db" } }));
    assert_eq!(read["container"]["volumes"], json!([{ "containerPath": "/run/db", "secret": "db" }]));
    // The response can be resubmitted.
    assert_eq!(world.call("PUT /v2/apps/pay/api?strict=true", read).await.status, 200);

    let (status, again) = set(&world, "pay/db", json!({ "base64": "aG9yc2U=" })).await;
    assert_eq!((status, again["versions"].as_array().map(Vec::len)), (200, Some(2)));
    assert_eq!(again["users"], json!([{ "app": "/pay/api", "outdated": made["version"] }]));
    let plan = world.call("POST /v3/plan", json!({ "apps": [{ "id": "/pay/api", "image": "nginx:1.26" }] })).await;
    let diff = plan.json()["apps"][0]["diff"].clone();
    let change = json!({ "path": "/secrets/pay/db", "before": made["version"], "after": diff[1]["after"] });
    assert_eq!(diff[1], change, "a deploy picks up the latest value");
    let plan =
        world.call("POST /v3/plan", json!({ "apps": [{ "id": "/pay/api", "image": "nginx:1.25" }] })).await.json();
    assert!(plan["warnings"].to_string().contains("an old value of the secret '/pay/db'"), "{plan}");

    let (_, restarted) = set(&world, "pay/db", json!({ "value": "third", "restart": true })).await;
    assert!(restarted["deploymentId"].is_string(), "{restarted}");
    world.fake.settle();
    let list = world.call("GET /v3/secrets", Value::Null).await.json();
    assert_eq!(list["secrets"][0]["users"], json!([{ "app": "/pay/api" }]));

    assert_eq!(world.call("DELETE /v3/secrets/pay/db", Value::Null).await.json()["code"], "E0132");
    assert_eq!(world.call("DELETE /v2/apps/pay/api", Value::Null).await.status, 200);
    world.fake.settle();
    assert_eq!(world.call("DELETE /v3/secrets/pay/db", Value::Null).await.status, 204);
    let gone = world.call("GET /v3/secrets/pay/db", Value::Null).await;
    assert_eq!((gone.status, &gone.json()["code"]), (404, &json!("E0130")));

    let events = world.call("GET /v3/events?tail=1000", Value::Null).await.text;
    assert!(events.contains("secret-set") && events.contains("secret-removed"), "{events}");
    for line in ["GET /v3/events?tail=1000", "GET /v3/deployments", "GET /v2/groups/versions"] {
        assert!(!world.call(line, Value::Null).await.text.contains("horse"), "{line}");
    }
    assert!(!format!("{:?}", world.fake.state()).contains("horse"));
}

#[tokio::test]
async fn rejects_invalid_value_without_echoing_it() {
    let world = TestApi::new();
    let long = "correct-horse".repeat(6_000);
    for (body, place) in [
        (json!({}), "/"),
        (json!({ "value": VALUE, "base64": "aG9yc2U=" }), "/"),
        (json!({ "value": "" }), "/"),
        (json!({ "value": long }), "/"),
        (json!({ "base64": "correct-horse!" }), "/base64"),
        (json!({ "value": [VALUE] }), "/value"),
        (json!({ "valeu": VALUE, "value": VALUE }), "/valeu"),
        (json!({ "value": VALUE, "restart": "correct-horse" }), "/restart"),
    ] {
        let response = world.call("PUT /v3/secrets/pay/db", body.clone()).await;
        let violations = response.json()["violations"].to_string();
        assert!(
            response.status == 422 && violations.contains(&format!("\"path\":\"{place}\"")),
            "{body}: {violations}"
        );
        assert!(!response.text.contains("horse"), "{}", response.text);
    }
    let unsealed = set(&world, "unsealed", json!({ "value": VALUE })).await;
    assert_eq!((unsealed.0, &unsealed.1["code"]), (503, &json!("E0134")));
    assert_eq!(world.fake.state().secrets().count(), 0);
}

#[tokio::test]
async fn app_can_use_only_existing_secrets_in_scope() {
    let world = TestApi::new();
    set(&world, "pay/db", json!({ "value": VALUE })).await;
    for (body, place, words) in [
        (app_with_secret("/web", "pay/db"), "/secrets/db/source", "is for apps in the group '/pay'"),
        (app_with_secret("/pay/api", "pay/DB"), "/secrets/db/source", "must fully match"),
        (app_with_secret("/pay/api", ""), "/secrets/db/source", "must name a secret"),
    ] {
        let response = world.call("POST /v2/apps", body).await;
        assert_eq!(response.status, 422);
        let details = response.json()["details"].clone();
        assert_eq!((details.as_array().map(Vec::len), &details[0]["path"]), (Some(1), &json!(place)), "{details}");
        assert!(details.to_string().contains(words), "{details}");
    }
    let missing = world.call("POST /v3/deploy", json!({ "apps": [app_with_secret("/pay/api", "pay/none")] })).await;
    assert_eq!((missing.status, &missing.json()["code"]), (422, &json!("E0131")));

    let pod = json!({
        "id": "/pay/pod",
        "secrets": { "db": { "source": "pay/db" } },
        "environment": { "A": { "secret": "db" } },
        "containers": [{
            "name": "main", "resources": { "cpus": 0.1, "mem": 32 }, "image": { "kind": "DOCKER", "id": "x" },
            "environment": { "B": { "secret": "db" } },
            "volumeMounts": [{ "name": "v", "mountPath": "/run/db" }],
        }],
        "volumes": [{ "name": "v", "secret": "db" }],
    });
    let response = world.call("POST /v2/pods?strict=true", pod).await;
    assert_eq!(response.status, 201, "{}", response.text);
    let read = response.json();
    assert_eq!((&read["environment"]["A"]["secret"], &read["volumes"][0]["secret"]), (&json!("db"), &json!("db")));
    assert_eq!(read["containers"][0]["environment"], json!({ "B": { "secret": "db" } }));
    assert_eq!(world.call("PUT /v2/pods/pay/pod?strict=true", read).await.status, 200);
}

#[tokio::test]
async fn generates_a_service_password_on_deploy_and_on_request() {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    let mut db = app_with_secret("/pay/db", "pay/db-password");
    db["labels"] = json!({ "EKIDEN_BACKING_SERVICE": "postgres:17" });
    let body = json!({ "apps": [db] });
    assert_eq!(world.call("POST /v3/plan", body.clone()).await.status, 200);
    assert_eq!(world.call("GET /v3/secrets/pay/db-password", Value::Null).await.status, 404, "a plan stores nothing");
    for _ in 0..2 {
        assert_eq!(world.call("POST /v3/deploy", body.clone()).await.status, 202);
        world.fake.settle();
    }
    assert_eq!(set(&world, "pay/db-password", json!({ "generate": true, "value": VALUE })).await.0, 422);
    let (status, rotated) = set(&world, "pay/db-password", json!({ "generate": true })).await;
    assert_eq!((status, rotated["versions"].as_array().map(Vec::len)), (200, Some(2)), "{rotated}");
    assert!(rotated["deploymentId"].is_string(), "{rotated}");
}

#[tokio::test]
async fn refuses_a_password_that_a_service_cannot_use() {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    let mut db = app_with_secret("/pay/db", "pay/db-password");
    db["labels"] = json!({ "EKIDEN_BACKING_SERVICE": "mysql:8.4" });
    let secrets = json!([{ "path": "/pay/db-password", "value": "a\n" }]);
    let apply = json!({ "directory": "pay", "apps": [db], "secrets": secrets });
    let refused = world.call("POST /v3/apply", apply).await;
    assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("E0232")), "{}", refused.json());

    assert_eq!(world.call("POST /v3/deploy", json!({ "apps": [db] })).await.status, 202);
    world.fake.settle();
    let texts = ["a\n", "a\r\n", "a\nb", "a\0b", &"a".repeat(257)].map(|value| json!({ "value": value }));
    for body in texts.into_iter().chain([json!({ "base64": "/w==" })]) {
        let (status, problem) = set(&world, "pay/db-password", body.clone()).await;
        assert_eq!((status, &problem["code"]), (422, &json!("E0232")), "{body}");
        assert!(set(&world, "pay/other-password", body).await.0 < 300, "other secrets take any value");
    }
    let (status, secret) = set(&world, "pay/db-password", json!({ "value": "a'\"\\ é\t" })).await;
    assert_eq!((status, secret["versions"].as_array().map(Vec::len)), (200, Some(2)), "{secret}");
}
