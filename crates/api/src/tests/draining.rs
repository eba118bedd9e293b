//! Cordoning and draining nodes, and the node-loss circuit breaker.

use super::harness::{TestApi, app};
use serde_json::{Value, json};

#[tokio::test]
async fn plans_and_performs_drain() {
    let world = TestApi::new();
    assert_eq!(world.call("POST /v2/apps", app("/web", 4)).await.status, 201);
    let mut pinned = app("/pinned", 1);
    pinned["constraints"] = json!([["hostname", "LIKE", "n1"]]);
    assert_eq!(world.call("POST /v2/apps", pinned).await.status, 201);
    world.fake.settle();
    let plan = world.call("GET /v3/nodes/n1/drain", Value::Null).await.json();
    assert_eq!(plan["moves"], json!([{ "app": "/web", "to": { "n2": 2 } }]), "{plan}");
    let stay = &plan["stays"][0];
    assert_eq!((&stay["app"], &stay["instances"]), (&json!("/pinned"), &json!(1)), "{plan}");
    let why = "no other node can run it (n2: constraint hostname:LIKE:n1 is not met: the node's value is \"n2\")";
    assert_eq!(stay["why"], why, "{plan}");
    assert_eq!(stay["suggestions"][0]["command"], "ekiden app update /pinned 'constraints=[]'", "{plan}");

    let body = json!({ "drain": true, "reason": "kernel update", "for": "2h" });
    let node = world.call("PUT /v3/nodes/n1/cordon", body).await.json();
    assert_eq!((&node["status"], &node["cordon"]["reason"]), (&json!("draining"), &json!("kernel update")), "{node}");
    assert!(node["cordon"]["until"].is_string(), "{node}");
    world.fake.settle();
    let node = world.call("GET /v3/nodes/n1", Value::Null).await.json();
    assert_eq!(node["nInstances"], 1, "{node}");
    let why = world.call("GET /v3/nodes/n1/explain", Value::Null).await.json();
    assert!(why["because"][0].as_str().unwrap().ends_with(": kernel update"), "{why}");
    for _ in 0..2 {
        assert_eq!(world.call("DELETE /v3/nodes/n1/cordon", Value::Null).await.status, 204);
    }
    assert_eq!(world.call("GET /v3/nodes/n1", Value::Null).await.json()["status"], "ready");

    for (request, body, status) in [
        ("PUT /v3/nodes/n9/cordon", json!({}), 404),
        ("DELETE /v3/nodes/n9/cordon", Value::Null, 404),
        ("GET /v3/nodes/n9/drain", Value::Null, 404),
        ("PUT /v3/nodes/n1/cordon", json!({ "drains": true }), 422),
        ("PUT /v3/nodes/n1/cordon", json!({ "for": "8d" }), 422),
        ("PUT /v3/nodes/n1/cordon", json!({ "reason": "a\nb" }), 422),
    ] {
        let response = world.call(request, body).await;
        assert_eq!(response.status, status, "{request}: {}", response.text);
    }
    assert_eq!(world.call("GET /v3/nodes/n1", Value::Null).await.json()["status"], "ready", "nothing was changed");
}

#[tokio::test]
async fn breaker_override_marks_unresponsive_nodes_lost() {
    let world = TestApi::new();
    assert_eq!(world.call("POST /v2/apps", app("/web", 4)).await.status, 201);
    world.fake.settle();
    let closed = world.call("POST /v3/breaker/force", Value::Null).await;
    assert_eq!((closed.status, &closed.json()["code"]), (409, &json!("E0151")));
    let breaker = || async { world.call("GET /v3/nodes", Value::Null).await.json()["breaker"].take() };
    let n_nodes = breaker().await["nNodes"].take();
    assert_eq!(breaker().await, json!({ "open": false, "nNodes": n_nodes, "nInstances": 0 }));
    world.fake.open_breaker(&["n1"]);
    let open = breaker().await;
    assert_eq!((&open["open"], &open["silent"]), (&json!(true), &json!(["n1"])));
    assert!(open["nInstances"].as_u64() > Some(0) && open["since"].is_string(), "{open}");
    for (path, field) in [("/v3/nodes/n1", "reason"), ("/v3/nodes/n1/explain", "because")] {
        let shown = world.call(&format!("GET {path}"), Value::Null).await.json();
        assert_eq!(shown["status"], "silent", "{path}");
        assert!(shown[field].to_string().contains("circuit breaker is open"), "{shown}");
    }
    assert_eq!(world.call("DELETE /v3/nodes/n1", Value::Null).await.status, 409, "the node is not lost");
    assert_eq!(world.call("POST /v3/breaker/force?node=n2", Value::Null).await.status, 409, "the node is responsive");
    assert_eq!(world.call("POST /v3/breaker/force", Value::Null).await.json(), json!({ "nodes": ["n1"] }));
    assert_eq!(world.call("DELETE /v3/nodes/n1", Value::Null).await.status, 204);
    world.fake.settle();
    let shown = world.call("GET /v2/apps/web", Value::Null).await.json();
    assert_eq!(shown["app"]["tasksHealthy"], 4, "the instances were replaced on other nodes");
}

#[tokio::test]
async fn invalid_node_name_never_reaches_log() {
    let world = TestApi::new();
    assert_eq!(world.call("PUT /v3/nodes/n1/cordon", json!({})).await.status, 200);
    let before = world.fake.state().index();
    for request in ["DELETE /v3/nodes/%1B", "PUT /v3/nodes/%C3%88/cordon", "DELETE /v3/nodes/a%20b/cordon"] {
        assert_eq!(world.call(request, json!({})).await.status, 404, "{request}");
    }
    assert_eq!(world.fake.state().index(), before, "no server could decode such an entry");
}
