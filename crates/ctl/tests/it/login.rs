//! Tests of `ekiden login` and `ekiden logout`.

use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt;

fn device_login_response() -> Value {
    json!({
        "url": "https://id.example/device", "userCode": "ABCD-EFGH", "urlWithCode": "https://id.example/device?c=ABCD-EFGH",
        "deviceCode": "d7", "intervalSeconds": 0, "lastsSeconds": 600,
    })
}

fn token_response() -> Value {
    json!({ "token": {
        "name": "anna@pay.example", "role": "deployer", "scope": "/pay", "since": "2026-11-21T05:24:52.000Z", "by": "ekiden",
        "until": "2026-11-21T17:24:52.000Z", "ofLogin": true, "token": "ekiden_secret",
    } })
}

const BEGIN: &str = "POST /v3/login/device";
const POLL: &str = "POST /v3/login/device/look";

#[tokio::test]
async fn login_is_stored_per_context_until_logout() {
    let dir = tempfile::tempdir().unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    let who =
        json!({ "needsToken": true, "name": "anna@pay.example", "role": "deployer", "scope": "/pay", "ofLogin": true });
    let fake = FakeServer::new()
        .on(BEGIN, 200, device_login_response())
        .once(POLL, 202, json!({ "intervalSeconds": 0 }))
        // A leader election during the login.
        .once(POLL, 502, json!({ "message": "Could not determine the current leader" }))
        .on(POLL, 200, token_response())
        .on("GET /v3/session", 200, who)
        .on("DELETE /v3/session?everywhere=true", 204, "");
    let run = async |line: &str| user.run("", line).await;
    check(
        &run("login").await,
        "
-- stderr
error: cannot store the login: no context is selected
  hint: create one with `ekiden context add NAME URL`, or use --token-file
-- exit 64
",
    );
    run(&format!("context add prod {}", fake.url())).await;
    check(
        &run("login").await,
        "
-- stderr
Open https://id.example/device and enter the code ABCD-EFGH
or open https://id.example/device?c=ABCD-EFGH
Logged in as anna@pay.example with role deployer on /pay, until 2026-11-21T17:24:52.000Z
-- exit 0
",
    );
    let file = dir.path().join("ekiden/logins/prod");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "ekiden_secret\n");
    assert_eq!(std::fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    check(&run("whoami").await, "-- stdout\nanna@pay.example, deployer of /pay\n-- exit 0\n");
    check(&run("logout --everywhere").await, "-- stderr\nanna@pay.example is logged out everywhere\n-- exit 0\n");
    assert!(!file.exists());
    assert!(fake.changes().iter().any(|it| it.starts_with("DELETE /v3/session?everywhere=true")));
}

#[tokio::test]
async fn denied_login_reports_reason() {
    let dir = tempfile::tempdir().unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    let problem = json!({
        "type": "/v3/errors/E0139", "title": "None of your groups has a role", "status": 403, "code": "E0139",
        "detail": "'anna@pay.example' has no access: no role is granted to the groups 'all'",
        "hint": "Ask to be added to a group that has a role, and log in again.",
    });
    let fake = FakeServer::new().on(BEGIN, 200, device_login_response()).on(POLL, 403, problem);
    let token = dir.path().join("token");
    let seen = user.run(fake.url(), &format!("login --token-file {}", token.display())).await;
    check(
        &seen.replace(fake.url(), "http://fake"),
        "
-- stderr
Open https://id.example/device and enter the code ABCD-EFGH
or open https://id.example/device?c=ABCD-EFGH
error E0139: 'anna@pay.example' has no access: no role is granted to the groups 'all'
  at: POST /v3/login/device/look on http://fake
  hint: Ask to be added to a group that has a role, and log in again.
  more: `ekiden explain E0139`
-- exit 77
",
    );
    assert!(!token.exists());
}

#[tokio::test]
async fn logout_rejects_api_token() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("token"), "ekiden_ci").unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    let fake =
        FakeServer::new().on("GET /v3/session", 200, json!({ "needsToken": true, "name": "ci", "role": "deployer" }));
    check(
        &user.run(fake.url(), "logout --token-file token").await,
        "
-- stderr
error: ci is using an API token, not a login session
  hint: an admin can revoke it with `ekiden auth token revoke ci`
-- exit 64
",
    );
    assert_eq!(fake.changes(), [""; 0]);
}
