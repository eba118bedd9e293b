//! `/v3/problems`: freshness, scopes, mutes and the metric.

use super::harness::{TestApi, app};
use super::transport::server::TestServer;
use crate::server::Limits;
use crate::shared::metrics::HttpMetrics;
use cluster::{Command, MutedProblem, NodeId, PathId, Principal, Rejected, Role, TokenOptions};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

const MUTE: &str = "POST /v3/problems/mutes";

/// Returns a cluster whose apps have lost their nodes.
async fn outage() -> TestApi {
    let api = TestApi::new();
    let _ = api.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: cluster::FORMAT_VERSION });
    api.run(app("/pay/api", 1)).await;
    api.run(app("/blog/web", 1)).await;
    assert_eq!(api.call("GET /v3/problems", Value::Null).await.json()["problems"], json!([]));
    let nodes: Vec<NodeId> = api.fake.state().nodes().map(|node| node.id().clone()).collect();
    for node in nodes {
        api.fake.apply(Principal::Leader, Command::MarkLost { node }).unwrap();
    }
    api
}

fn mute(code: &str, subject: &str) -> Value {
    json!({ "code": code, "subject": subject, "reason": "repair", "for": "2h" })
}

fn add_token(api: &TestApi, name: &str, role: Role, scope: &str) {
    let (sum, name, scope) = (control::truncated_sha256(name), name.to_owned(), PathId::parse(scope).unwrap());
    let options = TokenOptions { sum, name, role, scope, for_ms: None, replaces: false, is_oidc_session: false };
    api.fake.apply(Principal::Leader, Command::AddToken { options }).unwrap();
}

async fn send(api: &TestApi, token: &str, line: &str, body: &Value) -> (u16, String) {
    let bearer = format!("Bearer {token}");
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let (status, _, bytes) =
        api.raw(line, &[("authorization", &bearer), ("content-type", "application/json")], body).await;
    (status, String::from_utf8(bytes).unwrap())
}

#[tokio::test]
async fn a_change_shows_in_the_next_response_and_in_the_metric() {
    const UNMUTE: &str = "DELETE /v3/problems/mutes?code=node-lost&subject=n1";
    let api = outage().await;
    for (line, body, status, is_muted) in [
        (MUTE, mute("node-lost", "n1"), 200, true),
        (UNMUTE, Value::Null, 204, false),
        (UNMUTE, Value::Null, 404, false),
    ] {
        assert_eq!(api.call(line, body).await.status, status);
        let first = api.call("GET /v3/problems", Value::Null).await.json()["problems"][0].clone();
        assert_eq!((&first["key"], first["mute"]["reason"] == "repair"), (&json!("node-lost:n1"), is_muted));
        let metrics = send(&api, "", "GET /metrics/prometheus", &Value::Null).await.1;
        let labels = format!(r#"cause="",code="node-lost",muted="{is_muted}",severity="critical",subject="n1"}} 1"#);
        assert!(metrics.contains(&labels), "{metrics}");
    }
}

#[tokio::test]
async fn the_servers_are_not_checked_until_this_leader_has_asked_them() {
    let api = TestApi::new();
    let is_unchecked =
        async |line: &str| api.call(line, Value::Null).await.json()["notChecked"].to_string().contains("two-servers");
    assert!(is_unchecked("GET /v3/problems").await);
    assert!(!is_unchecked("GET /v3/problems?refresh=true").await);
    assert!(!is_unchecked("GET /v3/problems").await);
    api.fake.set_leadership(control::ControlPlane::leadership(&api.fake));
    assert!(is_unchecked("GET /v3/problems").await, "a new term starts without observations");
}

#[tokio::test]
async fn a_token_sees_and_mutes_only_within_its_scope_and_role() {
    let api = outage().await;
    for (name, role, scope) in [("admin", Role::Admin, "/"), ("ci", Role::Deployer, "/"), ("pay", Role::Admin, "/pay")]
    {
        add_token(&api, name, role, scope);
    }
    for (token, code, subject, expected) in [
        ("pay", "app-down", "/pay/api", 200),
        ("pay", "app-down", "/blog/web", 403),
        ("pay", "node-lost", "pay", 403),
        ("ci", "app-down", "/blog/web", 200),
        ("ci", "two-servers", "/", 403),
        ("admin", "node-lost", "n1", 200),
    ] {
        assert_eq!(send(&api, token, MUTE, &mute(code, subject)).await.0, expected, "{token}: {code} of {subject}");
    }
    for line in ["GET /v3/problems", "GET /v3/problems?app=/&refresh=true"] {
        let seen = send(&api, "pay", line, &Value::Null).await.1;
        assert!(seen.contains("app-down") && !seen.contains("/blog") && !seen.contains("node-lost"), "{seen}");
    }
}

#[tokio::test]
async fn an_invalid_mute_changes_nothing() {
    let api = outage().await;
    let index = api.fake.state().index();
    for (field, value) in [
        ("code", json!("node-gone")),
        ("subject", json!("/pay/../blog")),
        ("reason", json!(" ")),
        ("reason", json!("two\nlines")),
        ("for", json!("367d")),
        ("for", json!("0s")),
        ("for", Value::Null),
        ("until", json!("2026-11-22T00:00:00Z")),
    ] {
        let mut body = mute("node-lost", "n1");
        body[field] = value;
        assert_eq!(api.call(MUTE, body.clone()).await.status, 422, "{body}");
    }
    assert_eq!(api.fake.state().index(), index);
}

#[tokio::test]
async fn mutes_of_apps_cannot_use_up_those_of_nodes() {
    let api = outage().await;
    let until = api.fake.state().time().plus_ms(3_600_000);
    let apply = |subject: &str| {
        let problem = MutedProblem { code: "app-down".to_owned(), subject: subject.to_owned() };
        api.fake.apply(Principal::Leader, Command::Mute { problem, until, reason: "test".to_owned() }).err()
    };
    assert!((0..cluster::MUTES_MAX).all(|n| apply(&format!("/a{n}")).is_none()));
    assert_eq!(["/more", "/a0", "n1"].map(apply), [Some(Rejected::TooManyMutes), None, None]);
}

#[tokio::test]
async fn only_another_server_reads_the_status_without_a_token() {
    let follower = TestServer::start(TestApi::new(), Limits::default()).await;
    add_token(&follower.world, "admin", Role::Admin, "/");
    let address = follower.address.to_string();
    // As a plain client, the leader gets the rejection that an older server would send.
    for is_peer in [false, true] {
        let fake = crate::testing::FakeControlPlane::new();
        fake.set_others(vec![address.clone()]);
        if is_peer {
            fake.connect_peer(address.clone(), follower.members.clone());
        }
        let metrics = HttpMetrics::register(&prometheus::Registry::new()).unwrap();
        let leader = crate::Api::new(fake, crate::Config::default(), metrics, CancellationToken::new());
        let seen = leader.server_query()().await.into_iter().find(|member| member.address == address).unwrap();
        assert!(seen.state.is_some() == is_peer && seen.status != "unreachable", "{seen:?}");
        let error = leader.proxy.query(&address, "/v3/nodes", &http::HeaderMap::new()).await.unwrap_err();
        assert!(error.contains("401"), "{error}");
    }
}

#[tokio::test]
async fn a_runbook_is_served_as_markdown() {
    for (code, expected) in [("two-servers", 200), ("three-servers", 404)] {
        let line = format!("GET /v3/problems/runbooks/{code}");
        let (status, _, body) = TestApi::new().raw(&line, &[("accept", "text/markdown")], String::new()).await;
        assert_eq!((status, body.starts_with(b"# two-servers")), (expected, expected == 200));
    }
}
