//! Tests of `ekiden secret`. Values never appear on the command line.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check, check_started};
use serde_json::{Value, json};

fn secret(more: &Value) -> Value {
    let mut it =
        json!({ "path": "/pay/db", "version": V2, "by": "anna", "users": [{ "app": "/pay/api", "outdated": V1 }] });
    it.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    it
}

#[tokio::test]
async fn reads_value_from_stdin_or_file_without_echoing_it() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("db"), "horse\n").unwrap();
    let fake = FakeServer::new().on("PUT /v3/secrets/pay/db", 200, secret(&json!({})));
    let user = User { stdin: "horse\n".to_owned(), dir: dir.path().to_owned(), ..User::default() };
    let output = format!(
        "
-- stderr
/pay/db  set, version {V2}
these apps keep the previous value until they are deployed or restarted: /pay/api
-- exit 0
"
    );
    check(&fake.run_as(&user, "secret set pay/db").await, &output);
    check(&fake.run_as(&user, "secret set /pay/db --file db").await, &output);
    check(
        &fake.changes().join("\n"),
        r#"
PUT /v3/secrets/pay/db {"base64":"aG9yc2U=","restart":false}
PUT /v3/secrets/pay/db {"base64":"aG9yc2UK","restart":false}"#,
    );
    let nothing = fake.run_as(&User::default(), "secret set pay/db").await;
    assert!(nothing.contains("no value on stdin"), "{nothing}");
}

#[tokio::test]
async fn one_trailing_line_break_of_either_kind_is_dropped_from_stdin() {
    for (stdin, base64) in [("hush\r\n", "aHVzaA=="), ("hush\r\n\r\n", "aHVzaA0K"), ("hush\r", "aHVzaA0=")] {
        let fake = FakeServer::new().on("PUT /v3/secrets/pay/db", 200, secret(&json!({})));
        fake.run_as(&User { stdin: stdin.to_owned(), ..User::default() }, "secret set pay/db").await;
        assert_eq!(fake.changes(), [format!(r#"PUT /v3/secrets/pay/db {{"base64":"{base64}","restart":false}}"#)]);
    }
}

#[tokio::test]
async fn restart_flag_restarts_apps_using_secret() {
    let started = secret(&json!({ "deploymentId": ID, "users": [{ "app": "/pay/api" }] }));
    let fake = FakeServer::new().on("PUT /v3/secrets/pay/db", 200, started);
    let user = User { stdin: "horse".to_owned(), ..User::default() };
    let output = fake.run_as(&user, "secret set pay/db --restart").await;
    check_started(&output, &format!("/pay/db  set, version {V2}\n/pay/api  restarted"));
}

#[tokio::test]
async fn secrets_are_listed_and_removed() {
    let versions = json!({ "versions": [{ "version": V2, "by": "anna" }, { "version": V1, "by": "ci" }] });
    let fake = FakeServer::new()
        .on("GET /v3/secrets", 200, json!({ "secrets": [secret(&json!({}))] }))
        .on("GET /v3/secrets/pay/db", 200, secret(&versions))
        .on("DELETE /v3/secrets/pay/db", 204, "");
    let list = fake.run("secret list").await;
    assert!(list.contains("/pay/db") && list.contains("/pay/api (outdated value)"), "{list}");
    let versions = fake.run("secret versions pay/db").await;
    assert!(versions.contains(V1) && versions.contains("ci"), "{versions}");
    check(&fake.run("secret rm pay/db").await, "-- stderr\n/pay/db  removed\n-- exit 0\n");
}
