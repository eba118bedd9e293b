//! Tests of `ekiden preview` and `ekiden env`.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check, check_started};
use serde_json::{Value, json};

const PATH: &str = "/v3/environments/previews/pr-1423";

/// A cluster with authentication disabled.
fn cluster() -> FakeServer {
    FakeServer::new().on("GET /v3/session", 200, json!({ "needsToken": false }))
}

fn environment() -> Value {
    json!({
        "path": "/previews/pr-1423", "base": "/staging", "owner": "ci", "since": V1, "until": "2026-11-24T05:24:52.000Z",
        "ending": false, "apps": [{
            "id": "/previews/pr-1423/pay/api", "status": "running", "image": "pay-api:pr-1423",
            "services": ["api-pay-pr-1423-previews.service.consul"], "addresses": ["10.0.0.7:10003"],
        }],
    })
}

fn deployed(action: &str) -> Value {
    let mut deployed = deployment("running", 0, 0, &[]);
    deployed["changes"] = json!([{ "app": "/previews/pr-1423/pay/api", "action": action, "to": V2, "settled": false }]);
    deployed
}

#[tokio::test]
async fn preview_up_creates_preview_and_prints_addresses() {
    let fake =
        cluster().on(&format!("PUT {PATH}"), 202, deployed("create")).on(&format!("GET {PATH}"), 200, environment());
    let output = fake.run("preview up --pr 1423 --base staging --set pay/api=pay-api:pr-1423 --ttl 72h").await;
    check(
        &output,
        &format!(
            "
-- stdout
{ID}
ID                         STATUS   IMAGE            SERVICE                                  ADDRESS
/previews/pr-1423/pay/api  running  pay-api:pr-1423  api-pay-pr-1423-previews.service.consul  10.0.0.7:10003
-- stderr
/previews/pr-1423/pay/api  created
follow it with `ekiden deployment watch {ID}`
-- exit 0
"
        ),
    );
    check(
        &fake.changes().join("\n"),
        &format!(r#"PUT {PATH} {{"base":"/staging","ttl":"72h","apps":{{"pay/api":{{"image":"pay-api:pr-1423"}}}}}}"#),
    );
    let unnamed = fake.run("preview up --base staging --full").await;
    assert!(unnamed.contains("use --pr or --name") && unnamed.ends_with("-- exit 64\n"), "{unnamed}");
}

#[tokio::test]
async fn swaps_extends_and_removes_preview() {
    let fake = cluster()
        .on(&format!("PUT {PATH}"), 202, deployed("replace"))
        .on(&format!("GET {PATH}"), 200, environment())
        .on(&format!("DELETE {PATH}"), 202, deployed("remove"))
        .on("GET /v3/environments", 200, json!({ "environments": [environment()] }));
    check_started(&fake.run("preview swap 1423 pay/worker=w:2").await, "/previews/pr-1423/pay/api  updated");
    check(
        &fake.run("preview extend 1423 --ttl 24h").await,
        "-- stderr\n/previews/pr-1423  expires at 2026-11-24T05:24:52.000Z\n-- exit 0\n",
    );
    check_started(&fake.run("preview down 1423").await, "/previews/pr-1423/pay/api  removed");
    let list = "
-- stdout
PATH               BASE      APPS  OWNER  AGE  UNTIL                     LINK
/previews/pr-1423  /staging  1     ci     5m   2026-11-24T05:24:52.000Z  -
-- exit 0
";
    check(&fake.run("preview list").await, list);
    check(&fake.run("env list").await, list);
    check(
        &fake.changes().join("\n"),
        &format!(
            r#"
PUT {PATH} {{"apps":{{"pay/worker":{{"image":"w:2"}}}}}}
PUT {PATH} {{"ttl":"24h"}}
DELETE {PATH}"#
        ),
    );
}

#[tokio::test]
async fn preview_down_detects_pull_request_in_ci() {
    let fake = cluster().on(&format!("DELETE {PATH}"), 202, deployed("remove"));
    let vars = [("GITLAB_CI", "true"), ("CI_MERGE_REQUEST_IID", "1423")];
    let job = User { vars: vars.map(|(name, it)| (name, it.to_owned())).into(), ..User::default() };
    check_started(&fake.run_as(&job, "preview down").await, "/previews/pr-1423/pay/api  removed");
    check(
        &fake.run("preview down").await,
        "
-- stderr
error: cannot detect the pull request
  hint: specify its number, such as 1423
-- exit 64
",
    );
}

#[tokio::test]
async fn missing_preview_can_be_removed_but_not_extended() {
    let gone = json!({ "message": "Environment '/previews/pr-1423' does not exist" });
    let fake = cluster().on(&format!("DELETE {PATH}"), 404, gone.clone()).on(&format!("GET {PATH}"), 404, gone);
    let fake = fake.on("GET /v3/environments", 200, json!({ "environments": [] }));
    check(&fake.run("preview down 1423").await, "-- stderr\n/previews/pr-1423  does not exist\n-- exit 0\n");
    let extended = fake.run("preview extend 1423").await;
    assert!(extended.ends_with("-- exit 66\n") && fake.changes().len() == 1, "{extended}");
}

#[tokio::test]
async fn creates_and_removes_environment() {
    let path = "/v3/environments/sandbox/anna";
    let fake = cluster().on(&format!("PUT {path}"), 200, environment()).on(&format!("DELETE {path}"), 204, "");
    let made = fake.run("env create sandbox/anna --base staging --ttl 8h").await;
    check(&made, "-- stderr\n/sandbox/anna  environment ready\n-- exit 0\n");
    check(&fake.run("env remove sandbox/anna --yes").await, "-- stderr\n/sandbox/anna  removed\n-- exit 0\n");
    check(&fake.changes().join("\n"), &format!("PUT {path} {{\"base\":\"/staging\",\"ttl\":\"8h\"}}\nDELETE {path}"));
}

#[tokio::test]
async fn down_fails_if_the_preview_runs_under_a_project() {
    let mut running = environment();
    running["path"] = "/previews/shop/pr-1423".into();
    let fake = cluster().on(&format!("DELETE {PATH}"), 404, json!({ "message": "Environment does not exist" })).on(
        "GET /v3/environments",
        200,
        json!({ "environments": [running] }),
    );
    let output = fake.run("preview down 1423").await;
    assert!(
        output.contains("`ekiden preview down pr-1423 --in /previews/shop`") && output.ends_with("-- exit 66\n"),
        "{output}"
    );
}
