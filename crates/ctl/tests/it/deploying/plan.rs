//! `ekiden plan`, and `ekiden deploy --plan`.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt;

const FILE: &str = r#"{ "id": "/demo/web", "instances": 4, "container": { "docker": { "image": "web:2" } } }"#;

fn plan_response() -> Value {
    json!({
        "token": "f00d",
        "changes": 1,
        "apps": [{
            "id": "/demo/web", "action": "update", "step": 1, "version": V1,
            "diff": [
                { "path": "/container/docker/image", "before": "web:1", "after": "web:2" },
                { "path": "/env/KEY", "before": "a", "after": "b" },
            ],
            "launches": 4, "atOnce": 2, "ends": 4, "stays": 0, "nodes": { "vm-1": 2, "vm-2": 2 },
            "warnings": ["no health check: a hung instance counts as healthy"],
        }],
        "waiting": ["/demo/web: 1 to launch; no eligible node"],
        "refused": {
            "type": "/v3/errors/E0302", "title": "Locked by another user", "status": 409,
            "detail": "locked by anna", "code": "E0302", "hint": "Ask anna.",
        },
    })
}

#[tokio::test]
async fn plan_is_printed_saved_and_applied() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("web.json"), FILE).unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    let fake = FakeServer::new().on("POST /v3/plan?strict=true", 200, plan_response());
    check(
        &fake.run_as(&user, "plan web.json --out saved --detailed-exit-code").await,
        "
-- stdout
/demo/web  update  4 launched, 2 at a time: vm-1 ×2, vm-2 ×2; 4 stopped
  ~ container.docker.image web:1 → web:2
  ~ env.KEY
  ! no health check: a hung instance counts as healthy
! it would wait: /demo/web: 1 to launch; no eligible node
! it would currently be rejected: locked by anna
-- stderr
apply exactly this plan with `ekiden deploy --plan saved`
-- exit 2
",
    );
    let mode = std::fs::metadata(dir.path().join("saved")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600, "environment variables may contain secrets");
    let fake = FakeServer::new().on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 4, V1))).on(
        "POST /v3/deploy?strict=true",
        412,
        json!({
            "type": "/v3/errors/E0218", "title": "Plan is stale", "status": 412,
            "detail": "plan is stale: the apps have changed since it was made", "code": "E0218", "hint": "Run `ekiden plan` again.",
        }),
    );
    let output = fake.run_as(&user, "deploy --plan saved").await;
    assert!(output.contains("E0218") && output.ends_with("-- exit 6\n"), "{output}");
    let sent = fake.changes().join("\n");
    assert!(sent.contains(r#""plan":"f00d""#) && sent.contains(r#""image":"web:2""#), "{sent}");
    let odd = fake.run_as(&user, "deploy --plan web.json").await;
    assert!(odd.contains("web.json is not a saved plan") && odd.ends_with("-- exit 65\n"), "{odd}");
}

#[tokio::test]
async fn empty_plan_exits_0() {
    let user = User { stdin: FILE.to_owned(), ..User::default() };
    let nothing = json!({ "token": "f00d", "changes": 0, "apps": [], "unchanged": ["/demo/web"] });
    let fake = FakeServer::new().on("POST /v3/plan?strict=true", 200, nothing);
    check(
        &fake.run_as(&user, "plan - --detailed-exit-code").await,
        "
-- stdout
/demo/web  unchanged
-- exit 0
",
    );
}
