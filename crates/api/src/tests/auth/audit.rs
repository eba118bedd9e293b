//! The audit log.

use crate::context::Config;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use cluster::{Command, PathId, Principal, Role, TokenOptions};
use control::truncated_sha256;
use serde_json::{Value, json};

#[tokio::test]
async fn audit_log_records_changes_and_denials() {
    let dir = std::env::temp_dir().join(format!("ekiden-audited-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&dir);
    let world = TestApi::with(FakeControlPlane::new(), Config { archive: Some(dir.clone()), ..Config::default() });
    for (name, role) in [("root", Role::Admin), ("ci", Role::Deployer)] {
        let options = TokenOptions {
            name: name.to_owned(),
            sum: truncated_sha256(name),
            role,
            scope: PathId::root(),
            for_ms: None,
            replaces: false,
            is_oidc_session: false,
        };
        world.fake.apply(Principal::Leader, Command::AddToken { options }).unwrap();
    }
    let ask = async |line: &str, token: &str, body: Value| {
        let headers = [("authorization", &*format!("Bearer {token}")), ("content-type", "application/json")];
        world.send(line, &headers, if body.is_null() { String::new() } else { body.to_string() }).await
    };
    assert_eq!(ask("POST /v2/apps", "ci", app("/a", 1)).await.status, 201);
    assert_eq!(ask("GET /v2/apps", "ci", Value::Null).await.status, 200);
    assert_eq!(ask("POST /v3/plan", "ci", json!({ "apps": [] })).await.status / 100, 4);
    assert_eq!(ask("DELETE /v3/tokens/root", "ci", Value::Null).await.status, 403);
    assert_eq!(ask("GET /v2/apps", "guessed", Value::Null).await.status, 401);
    assert_eq!(ask("GET /v3/audit", "ci", Value::Null).await.status, 403);

    let reported = async |query: &str| {
        let audit = ask(&format!("GET /v3/audit{query}"), "root", Value::Null).await.json();
        let entries = audit["entries"].as_array().unwrap().clone();
        let print = |it: &Value| {
            let user = it["user"].as_str().unwrap_or("-");
            format!("{user} {} {} {}", it["method"].as_str().unwrap(), it["path"].as_str().unwrap(), it["status"])
        };
        entries.iter().map(print).collect::<Vec<_>>()
    };
    let all = ["ci POST /v2/apps 201", "ci DELETE /v3/tokens/root 403", "- GET /v2/apps 401", "ci GET /v3/audit 403"];
    assert_eq!(reported("").await, all);
    assert_eq!(reported("?denied=true").await, all[1..]);
    assert_eq!(reported("?user=ci&since=1h&tail=2").await, [all[1], all[3]]);
    assert_eq!(reported("?tail=1").await, all[3..]);
    for query in ["?tail=0", "?since=soon"] {
        assert_eq!(ask(&format!("GET /v3/audit{query}"), "root", Value::Null).await.status, 422, "{query}");
    }
    std::fs::remove_dir_all(dir).unwrap();
}
