//! `POST /v3/plan`, and deploying with a plan token.

use crate::tests::harness::{TestApi, TestResponse, app};
use serde_json::{Value, json};

async fn plan(world: &TestApi, apps: Value) -> Value {
    let response = world.call("POST /v3/plan", json!({ "apps": apps })).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

async fn deploy(world: &TestApi, apps: Value, token: &Value) -> TestResponse {
    world.call("POST /v3/deploy", json!({ "apps": apps, "plan": token })).await
}

#[tokio::test]
async fn plan_predicts_deploy() {
    let world = TestApi::new();
    world.run(app("/a", 2)).await;
    let index = world.fake.state().index();
    let wanted = json!([{ "id": "/a", "image": "x:2" }, app("/b", 1)]);
    let reported = plan(&world, wanted.clone()).await;
    assert_eq!(reported["changes"], 2, "{reported}");
    let a = &reported["apps"][0];
    assert_eq!((&a["id"], &a["action"], &a["step"]), (&json!("/a"), &json!("update"), &json!(1)));
    assert_eq!(a["diff"], json!([{ "path": "/container/docker/image", "before": "nginx:1.25", "after": "x:2" }]));
    assert_eq!((&a["launches"], &a["ends"], &a["stays"]), (&json!(2), &json!(2), &json!(0)));
    let b = &reported["apps"][1];
    assert_eq!((&b["action"], b.get("diff"), &b["launches"]), (&json!("create"), None, &json!(1)));
    assert_eq!(b.get("warnings"), None, "a new app has no downtime");
    assert_eq!(world.fake.state().index(), index, "nothing is written");

    let done = deploy(&world, wanted.clone(), &reported["token"]).await;
    assert_eq!(done.status, 202, "{}", done.text);
    world.fake.settle();
    let again = plan(&world, wanted).await;
    assert_eq!((&again["changes"], &again["apps"], &again["unchanged"]), (&json!(0), &json!([]), &json!(["/a", "/b"])));
}

#[tokio::test]
async fn rejects_stale_plan() {
    let world = TestApi::new();
    world.run(app("/a", 2)).await;
    let wanted = json!([{ "id": "/a", "image": "x:2" }]);
    let token = plan(&world, wanted.clone()).await["token"].clone();
    let other = deploy(&world, json!([{ "id": "/a", "image": "x:3" }]), &token).await;
    assert_eq!((other.status, &other.json()["code"]), (412, &json!("E0218")));
    assert_eq!(world.call("PUT /v2/apps/a", json!({ "instances": 3 })).await.status, 200);
    world.fake.settle();
    assert_eq!(deploy(&world, wanted.clone(), &token).await.status, 412);
    let token = plan(&world, wanted.clone()).await["token"].clone();
    assert_eq!(deploy(&world, wanted, &token).await.status, 202);
}

#[tokio::test]
async fn plan_reports_lock_conflict_and_changes() {
    let world = TestApi::new();
    world.run(app("/a", 2)).await;
    assert_eq!(world.call("PUT /v2/apps/a", json!({ "cmd": "sleep 1" })).await.status, 200);
    let reported = plan(&world, json!([{ "id": "/a", "image": "x:2" }])).await;
    assert_eq!((&reported["refused"]["code"], &reported["refused"]["status"]), (&json!("E0301"), &json!(409)));
    assert_eq!(reported["apps"][0]["action"], "update");
    let wrong = world.call("POST /v3/plan", json!({ "apps": [{ "id": "/none", "image": "x:2" }] })).await;
    assert_eq!((wrong.status, &wrong.json()["code"]), (404, &json!("E0201")));
}
