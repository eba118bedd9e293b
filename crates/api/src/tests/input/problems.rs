//! Error responses: problem details for `/v3` and Marathon's format for `/v2`.

use crate::tests::harness::{TestApi, TestResponse, app};
use cluster::{Command, NodeId, Principal};
use control::SubmitError;
use serde_json::{Value, json};
use wire::codes::Code;

/// Validates problem details and returns the error code.
fn code(response: &TestResponse) -> String {
    let problem = response.json();
    assert_eq!(response.header("content-type"), "application/problem+json", "{}", response.text);
    assert_eq!(problem["status"], response.status, "{problem}");
    let code = Code::parse(problem["code"].as_str().unwrap()).expect("the code is documented");
    assert_eq!(problem["type"], format!("/v3/errors/{}", code.name()));
    assert_eq!((problem["title"].as_str(), problem["hint"].as_str()), (Some(code.title()), Some(code.hint())));
    assert!(!problem["detail"].as_str().unwrap().is_empty(), "{problem}");
    code.name().to_owned()
}

#[tokio::test]
async fn v3_errors_have_code_and_hint() {
    let world = TestApi::new();
    let id = "00e1de40-e1de-8000-8000-000010000000";
    for (line, status, expect) in [
        ("GET /v3/nodes/n%", 400, "E0101"),
        ("GET /v3/none", 404, "E0102"),
        ("GET //v3/none", 404, "E0102"),
        ("DELETE /v3/nodes", 405, "E0103"),
        ("GET /v3/logs", 422, "E0110"),
        ("GET /v3/apps/A/explain", 422, "E0142"),
        ("GET /v3/apps/a/explain", 404, "E0201"),
        ("GET /v3/deployments/x", 404, "E0202"),
        (&format!("GET /v3/deployments/{id}"), 404, "E0202"),
        ("GET /v3/nodes/n9", 404, "E0203"),
        ("DELETE /v3/nodes/n9", 404, "E0203"),
        ("DELETE /v3/nodes/n1", 409, "E0501"),
        ("DELETE /v3/orphans/x", 404, "E0207"),
        (&format!("DELETE /v3/orphans/{id}"), 404, "E0207"),
        ("GET /v3/errors/E9999", 404, "E0208"),
    ] {
        let response = world.call(line, Value::Null).await;
        assert_eq!((response.status, &*code(&response)), (status, expect), "{line}");
    }
    let refused = world.send("GET /v3/nodes", &[("accept", "image/png")], "").await;
    assert_eq!((refused.status, &*code(&refused)), (406, "E0104"));
    let allowed = world.call("DELETE /v3/nodes", Value::Null).await;
    assert_eq!(allowed.header("allow"), "GET", "the /v2 headers are also set");

    world.fake.set_failure(Some(SubmitError::Unavailable { why: "no quorum".to_owned() }));
    let response = world.call("GET /v3/nodes", Value::Null).await;
    assert_eq!((response.status, &*code(&response), response.header("retry-after")), (503, "E0403", "1"));
    world.fake.set_failure(Some(SubmitError::Unknown { why: "the leader is lost".to_owned() }));
    assert_eq!(code(&world.call("DELETE /v3/nodes/n1", Value::Null).await), "E0405");
}

#[tokio::test]
async fn problem_lists_violations() {
    let world = TestApi::new();
    let problem = world.call("GET /v3/apps/A/explain", Value::Null).await.json();
    let violations = problem["violations"].as_array().unwrap();
    assert_eq!((violations.len(), &violations[0]["path"]), (1, &json!("/id")));
    let detail = format!("/id: {}", violations[0]["message"].as_str().unwrap());
    assert_eq!(problem["detail"], detail);
}

#[tokio::test]
async fn v2_errors_use_marathon_format() {
    let world = TestApi::new();
    world.fake.apply(Principal::Leader, Command::MarkLost { node: NodeId::new("n2") }).unwrap();
    for (line, body) in [
        ("GET /v2/apps/none", Value::Null),
        ("GET /v2/none", Value::Null),
        ("GET /none", Value::Null),
        ("POST /v2/apps", json!({ "id": "/a", "cpus": -1 })),
        ("DELETE /v2/apps", Value::Null),
    ] {
        let response = world.call(line, body).await;
        assert_eq!(response.header("content-type"), "application/json", "{line}");
        assert!(
            response.json()["message"].is_string() && response.json().get("code").is_none(),
            "{line}: {}",
            response.text
        );
    }
}

#[tokio::test]
async fn serves_error_code_page() {
    let world = TestApi::new();
    world.run(app("/a", 1)).await;
    for path in ["/v3/errors/E0142", "/v3/errors/e0142"] {
        let page = world.send(&format!("GET {path}"), &[("accept", "*/*")], "").await;
        assert_eq!((page.status, page.header("content-type")), (200, "text/markdown; charset=utf-8"));
        assert_eq!(page.text, Code::Invalid.page());
    }
}
