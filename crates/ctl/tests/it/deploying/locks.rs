//! Tests of locks, pins and rollbacks.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check, check_started};
use serde_json::{Value, json};

const LOCK: &str = "12345678-9abc-8000-8000-00001c000000";

fn lock(path: &str) -> Value {
    json!({
        "id": LOCK, "path": path, "kind": "manual", "owner": "anna", "reason": "load test",
        "since": "2026-11-21T05:14:52.000Z", "until": "2026-11-21T07:14:52.000Z",
    })
}

fn pin(path: &str) -> Value {
    json!({
        "id": LOCK, "path": path, "kind": "pin", "owner": "anna", "reason": "returns 500",
        "since": "2026-11-21T05:14:52.000Z", "version": V1, "link": "https://issues/7",
    })
}

#[tokio::test]
async fn lock_prints_expiry_and_unlocks_by_path() {
    let fake = FakeServer::new()
        .on("POST /v3/locks", 201, lock("/staging"))
        .on("GET /v3/locks?path=/staging", 200, json!({ "locks": [pin("/staging"), lock("/staging")] }))
        .on(&format!("DELETE /v3/locks/{LOCK}"), 204, "")
        .on(&format!("DELETE /v3/locks/{LOCK}?break=incident"), 204, "");
    check(
        &fake.run("lock staging --reason load-test --for 2h").await,
        "
-- stderr
/staging  locked by anna until 2026-11-21T07:14:52.000Z
-- exit 0
",
    );
    check(&fake.run("unlock /staging").await, "-- stderr\n/staging  unlocked\n-- exit 0\n");
    check(&fake.run("unlock /staging --break incident").await, "-- stderr\n/staging  unlocked\n-- exit 0\n");
    check(
        &fake.changes().join("\n"),
        &format!(
            r#"
POST /v3/locks {{"reason":"load-test","for":"2h","link":null,"path":"/staging","kind":"manual"}}
DELETE /v3/locks/{LOCK}
DELETE /v3/locks/{LOCK}?break=incident"#
        ),
    );
    let empty = ctl::client_cli("ekiden").try_get_matches_from(["ekiden", "unlock", "/staging", "--break", " "]);
    assert!(empty.unwrap_err().to_string().contains("the reason must not be empty"));
}

#[tokio::test]
async fn a_new_lock_needs_a_reason() {
    let violations = invalid(&[("/reason", "must not be empty: it is shown to users who are blocked by the lock")]);
    check(
        &FakeServer::new().on("POST /v3/locks", 422, violations).run("lock /pay").await,
        "
-- stderr
error: a new lock requires a reason
  hint: use --reason
-- exit 64
",
    );
}

#[tokio::test]
async fn unlock_ignores_lock_on_parent() {
    let fake = FakeServer::new().on("GET /v3/locks?path=/staging/api", 200, json!({ "locks": [lock("/staging")] }));
    check(
        &fake.run("unlock /staging/api").await,
        "
-- stderr
error: /staging/api is not locked
  hint: /staging is held by anna
-- exit 66
",
    );
    check(
        &fake.run("unpin /staging/api").await,
        "
-- stderr
error: /staging/api is not pinned
  hint: list locks and pins with `ekiden locks`
-- exit 66
",
    );
}

#[tokio::test]
async fn lists_locks_with_owner_expiry_and_reason() {
    let fake = FakeServer::new().on("GET /v3/locks", 200, json!({ "locks": [lock("/staging"), pin("/pay/api")] }));
    check(
        &fake.run("locks").await,
        "
-- stdout
PATH      KIND    OWNER  AGE  UNTIL                     WHY
/staging  manual  anna   10m  2026-11-21T07:14:52.000Z  load test
/pay/api  pin     anna   10m  -                         at version 2026-11-21T05:19:52.000Z: returns 500 (https://issues/7)
-- exit 0
",
    );
    let none = FakeServer::new().on("GET /v3/locks?path=/web", 200, json!({ "locks": [] }));
    check(&none.run("locks /web").await, "-- stderr\nNothing is locked or pinned.\n-- exit 0\n");
}

#[tokio::test]
async fn exit_6_when_locked_by_another_user() {
    let message = "'/demo/web' is locked by anna since 2026-11-21T05:14:52.000Z, until 2026-11-21T07:14:52.000Z: load test. \
                   Ask anna, wait, or break the lock: `ekiden unlock /demo/web --break REASON`";
    let fake = FakeServer::new().on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 3, V1))).on(
        "PUT /v2/apps/demo/web",
        409,
        json!({ "message": message }),
    );
    check(
        &fake.run("app scale /demo/web 5").await,
        &format!(
            "
-- stderr
error: {message}
  at: PUT /v2/apps/demo/web on http://fake
-- exit 6
"
        ),
    );
}

#[tokio::test]
async fn rollback_pins_by_default() {
    let response = |lock: Option<Value>| {
        let mut response = json!({ "to": V1, "version": V2, "deploymentId": ID });
        if let Some(lock) = lock {
            response["lock"] = lock;
        }
        response
    };
    for command in ["rollback", "app rollback"] {
        let fake = FakeServer::new()
            .once("POST /v3/apps/demo/web/rollback", 202, response(Some(pin("/demo/web"))))
            .once("POST /v3/apps/demo/web/rollback?force=true", 202, response(None));
        check_started(
            &fake.run(&format!("{command} /demo/web --reason returns-500")).await,
            &format!(
                "/demo/web: rolling back to version {V1}\n/demo/web  pinned to version {V1} by anna until `ekiden unpin \
                 /demo/web`\n/demo/web  rolled back"
            ),
        );
        let plain = fake.run(&format!("{command} /demo/web --to {V1} --no-pin --force")).await;
        check_started(&plain, &format!("/demo/web: rolling back to version {V1}\n/demo/web  rolled back"));
        check(
            &fake.changes().join("\n"),
            &format!(
                r#"
POST /v3/apps/demo/web/rollback {{"reason":"returns-500","for":null,"link":null,"to":null,"pin":true}}
POST /v3/apps/demo/web/rollback?force=true {{"reason":null,"for":null,"link":null,"to":"{V1}","pin":false}}"#
            ),
        );
    }
}

#[tokio::test]
async fn rollback_to_unknown_version_fails() {
    let message = format!("App '/demo/web' does not exist in version {V1}");
    let fake = FakeServer::new().on("POST /v3/apps/demo/web/rollback", 404, json!({ "message": message }));
    check(
        &fake.run(&format!("rollback /demo/web --to {V1}")).await,
        &format!(
            "
-- stderr
error: {message}
  at: POST /v3/apps/demo/web/rollback on http://fake
  hint: run `ekiden app versions ID` to list them
-- exit 66
"
        ),
    );
}

#[tokio::test]
async fn a_pin_names_its_version() {
    let fake = FakeServer::new()
        .on("POST /v3/locks", 201, pin("/demo/web"))
        .on("GET /v3/locks?path=/demo/web", 200, json!({ "locks": [pin("/demo/web")] }))
        .on(&format!("DELETE /v3/locks/{LOCK}"), 204, "");
    let output = format!("/demo/web  pinned to version {V1} by anna until `ekiden unpin /demo/web`");
    check(&fake.run_as(&User::at_terminal(), "pin /demo/web").await, &format!("-- stderr\n{output}\n-- exit 0\n"));
    check(&fake.run("unpin /demo/web").await, "-- stderr\n/demo/web  unpinned\n-- exit 0\n");
    let printed = fake.run("pin /demo/web -o json -q").await;
    assert!(printed.contains(r#""kind": "pin""#), "{printed}");
}

#[tokio::test]
async fn change_waits_for_lock_until_timeout() {
    let line = "PUT /v2/apps/demo/web";
    let held = json!({ "message": "App is locked", "deployments": [{ "id": ID }] });
    let place = |position: u32| format!("ekiden-place: 812345-0\r\nekiden-position: {position}");
    let fake = FakeServer::new()
        .on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 3, V1)))
        .with_header(&format!("{line}?waitForLock=0ms"), 409, &place(2), &held)
        .with_header(&format!("{line}?waitForLock=20000ms&place=812345-0"), 409, &place(1), &held)
        .on(&format!("{line}?waitForLock=20000ms&place=812345-0"), 200, accepted(V2));
    check_started(
        &fake.run("app scale /demo/web 5 --wait-for-lock 10m").await,
        "05:24:52Z  waiting: locked by a running deployment; position 2 in the queue\n\
         05:24:52Z  waiting: locked by a running deployment; position 1 in the queue\n/demo/web  scaled",
    );
    let fake = FakeServer::new().on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 3, V1))).with_header(
        &format!("{line}?waitForLock=0ms&waitForManual=true"),
        409,
        &place(1),
        &held,
    );
    let ended = fake.run("app scale /demo/web 5 --wait-for-lock 0s --wait-for-manual").await;
    assert!(ended.contains("error: locked by a running deployment") && ended.ends_with("-- exit 6\n"), "{ended}");
}
