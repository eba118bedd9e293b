//! `/v3/apps`: app statuses and summaries.

use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use cluster::{Termination, TerminationKind};
use model::protocol::ObservedState;
use serde_json::{Value, json};

/// Returns the ID, status and reason of each listed app.
async fn list(world: &TestApi, query: &str) -> Vec<String> {
    let response = world.call(&format!("GET /v3/apps{query}"), Value::Null).await;
    assert_eq!(response.status, 200, "{query}: {}", response.text);
    let json = response.json();
    let output = |it: &Value| it.as_str().unwrap_or_default().to_owned();
    let row = |it: &Value| format!("{} {} {}", output(&it["id"]), output(&it["status"]), output(&it["reason"]));
    json["apps"].as_array().unwrap().iter().map(|it| row(it).trim_end().to_owned()).collect()
}

/// A running app, one that is too large, a crashing one, a suspended one and a pod.
async fn mixed() -> TestApi {
    let world = TestApi::new();
    let mut web = app("/pay/web", 2);
    web["labels"] = json!({ "team": "pay", "rule": "x".repeat(300) });
    world.run(web).await;
    world.run(app("/off", 0)).await;
    let pod = json!({
        "id": "/pay/pod", "scaling": { "kind": "fixed", "instances": 1 },
        "containers": [{ "name": "a", "image": { "kind": "DOCKER", "id": "side:1" }, "resources": { "cpus": 0.1, "mem": 32 } }],
    });
    assert_eq!(world.call("POST /v2/pods", pod).await.status, 201);
    world.fake.settle();
    let mut large = app("/large", 1);
    large["mem"] = json!(8192);
    world.call("POST /v2/apps", large).await;
    world.call("POST /v2/apps", app("/crash", 1)).await;
    for _ in 0..2 {
        world.fake.plan();
        let state = world.fake.state();
        let one = state.instances().find(|it| it.app.as_str() == "/crash" && it.is_desired()).unwrap().clone();
        world.fake.report(&one, FakeControlPlane::seen_running(false));
        let end =
            Termination { kind: TerminationKind::Failed, exit_code: Some(3), message: "exited with code 3".to_owned() };
        world.fake.report(&one, ObservedState::Ended(end));
        world.fake.report(&one, ObservedState::Removed);
        world.fake.advance_ms(10_000);
    }
    world
}

#[tokio::test]
async fn lists_status_and_reason_with_filters() {
    let world = mixed().await;
    let all = [
        "/crash crash-looping exit code 3",
        "/large waiting memory",
        "/off suspended",
        "/pay/pod running",
        "/pay/web running",
    ];
    assert_eq!(list(&world, "").await, all);
    for (query, expect) in [
        ("?kind=pod", vec![all[3]]),
        ("?kind=app&group=/pay", vec![all[4]]),
        ("?group=pay", vec![all[3], all[4]]),
        ("?group=/none", vec![]),
        ("?status=waiting", vec![all[1]]),
        ("?status=waiting,crash-looping&status=suspended", vec![all[0], all[1], all[2]]),
        ("?label=team%3D%3Dpay", vec![all[4]]),
        ("?text=SIDE%3A", vec![all[3]]),
        ("?text=web", vec![all[4]]),
    ] {
        assert_eq!(list(&world, query).await, expect, "{query}");
    }
    for (query, what) in [
        ("status=well", "crash-looping"),
        ("kind=task", "app or pod"),
        ("group=A", "'group'"),
        ("label=a=", "selector"),
    ] {
        let response = world.call(&format!("GET /v3/apps?{query}"), Value::Null).await;
        assert_eq!(response.status, 422, "{query}: {}", response.text);
        assert!(response.text.contains(what), "{query}: {}", response.text);
    }
}

#[tokio::test]
async fn shows_full_summary_of_one_app() {
    let world = mixed().await;
    let mut crash = world.call("GET /v3/apps/crash", Value::Null).await.json();
    for name in ["since", "nextRetryAt", "version", "configuredAt", "deployment"] {
        let text = crash.as_object_mut().unwrap().remove(name);
        assert!(text.is_none_or(|it| it.is_string()), "{name}");
    }
    for name in ["at", "task", "node", "version"] {
        assert!(crash["lastFailure"].as_object_mut().unwrap().remove(name).is_some_and(|it| it.is_string()), "{name}");
    }
    assert_eq!(
        crash,
        json!({
            "id": "/crash", "kind": "app", "status": "crash-looping", "reason": "exit code 3", "restarts": 2, "waits": true,
            "diagnosis": {
                "app": "/crash", "kind": "exit", "cause": "exit code 3", "certain": false,
                "fix": "correct the error that `ekiden logs /crash` shows, and deploy again",
            },
            "instances": {
                "wanted": 1, "missing": 1, "staged": 0, "running": 0, "healthy": 0, "unhealthy": 0, "lost": 0, "checked": true,
            },
            "cpus": 0.1, "mem": 32, "image": "nginx:1.25", "labels": {},
            // The fake control plane starts at format version 1, which stores the released wording.
            "lastFailure": { "message": "exited with code 3; its last health check: 503 Service Unavailable" },
        })
    );
    let web = world.call("GET /v3/apps/pay/web", Value::Null).await.json();
    assert_eq!(web["labels"]["rule"].as_str().map(str::len), Some(300), "a single app includes long labels");
    let listed = world.call("GET /v3/apps?text=web", Value::Null).await.json();
    assert_eq!(listed["apps"][0]["labels"], json!({ "team": "pay" }));
    assert_eq!(world.call("GET /v3/apps/none", Value::Null).await.status, 404);
}

#[tokio::test]
async fn only_instances_of_an_earlier_definition_are_outdated() {
    let world = TestApi::new();
    world.run(app("/web", 1)).await;
    let summary = async || world.call("GET /v3/apps/web", Value::Null).await.json();
    let patch = async |body: Value| assert_eq!(world.call("PATCH /v2/apps/web", body).await.status, 200);
    let first = summary().await["version"].clone();

    patch(json!({ "instances": 2 })).await;
    world.fake.settle();
    let scaled = summary().await["version"].clone();
    patch(json!({ "labels": { "team": "pay" } })).await;
    world.fake.settle();
    let labelled = summary().await;
    assert_eq!((labelled.get("outdatedVersions"), labelled.get("runningImages")), (None, None));

    patch(json!({ "container": { "docker": { "image": "nginx:bad" } } })).await;
    let updating = summary().await;
    assert_eq!(updating["outdatedVersions"], json!([first, scaled]));
    assert_eq!(updating["runningImages"], json!(["nginx:1.25"]));
    assert_eq!((labelled["instances"].get("outdated"), &updating["instances"]["outdated"]), (None, &json!(2)));

    let rollback = format!("POST /v3/deployments/{}/rollback", updating["deployment"].as_str().unwrap());
    assert_eq!(world.call(&rollback, Value::Null).await.status, 202);
    world.fake.settle();
    assert_eq!(summary().await.get("outdatedVersions"), None);

    assert_eq!(world.call("POST /v2/apps/web/restart", Value::Null).await.status, 200);
    let restarting = summary().await;
    assert_eq!(restarting["outdatedVersions"], json!([first, scaled]));
    assert_eq!(restarting.get("runningImages"), None);
}

#[tokio::test]
async fn queue_and_status_agree() {
    let world = mixed().await;
    let queue = world.call("GET /v2/queue", Value::Null).await.json();
    let queue = queue["queue"].as_array().unwrap();
    assert!(!queue.is_empty());
    for it in queue {
        let app = it["app"]["id"].as_str().unwrap();
        let summary = world.call(&format!("GET /v3/apps{app}"), Value::Null).await.json();
        assert_eq!((&it["since"], &it["count"]), (&summary["since"], &summary["instances"]["missing"]), "{app}");
    }
}

#[tokio::test]
async fn an_app_blocked_by_its_release_command_reports_the_previous_image() {
    let world = TestApi::new();
    world
        .fake
        .apply(
            cluster::Principal::Leader,
            cluster::Command::RaiseFormatVersion { format_version: cluster::state::format_version::FORMAT_VERSION },
        )
        .unwrap();
    world.run(app("/web", 1)).await;
    let summary = async || world.call("GET /v3/apps/web", Value::Null).await.json();
    let image = json!({ "docker": { "image": "nginx:new" } });
    let update = json!({ "container": image, "labels": { "EKIDEN_RELEASE_EXEC": "migrate" } });
    assert_eq!(world.call("PATCH /v2/apps/web", update).await.status, 200);
    let cancel = format!("DELETE /v2/deployments/{}?force=true", summary().await["deployment"].as_str().unwrap());
    assert_eq!(world.call(&cancel, Value::Null).await.status, 202);

    let blocked = summary().await;
    assert!(blocked["reason"].as_str().unwrap().contains("has not succeeded"), "{blocked}");
    assert_eq!(blocked["blockedBy"], json!(["/web-release"]));
    assert!(blocked["fallbackVersion"].as_str().unwrap() < blocked["version"].as_str().unwrap());
    assert_eq!((&blocked["runningImages"], &blocked["instances"]["outdated"]), (&json!(["nginx:1.25"]), &json!(1)));
}

#[tokio::test]
async fn an_app_has_its_release_again_once_an_edit_is_undone() {
    let world = TestApi::new();
    let format_version = cluster::state::format_version::FORMAT_VERSION;
    world.fake.apply(cluster::Principal::Leader, cluster::Command::RaiseFormatVersion { format_version }).unwrap();
    let deploy = json!({ "apps": [app("/pay/api", 1)], "release": "/pay/1.4.0", "environment": "staging" });
    for (line, body, release) in [
        ("POST /v3/deploy", deploy, json!("/pay/1.4.0")),
        ("PUT /v2/apps/pay/api", json!({ "env": { "A": "1" } }), Value::Null),
        ("POST /v3/apps/pay/api/rollback", json!({}), json!("/pay/1.4.0")),
    ] {
        let response = world.call(line, body).await;
        assert!(response.status < 300, "{line}: {}", response.text);
        world.fake.settle();
        let summary = world.call("GET /v3/apps/pay/api", Value::Null).await.json();
        assert_eq!((&summary["release"], &summary["environment"]), (&release, &json!("staging")), "{line}");
    }
}
