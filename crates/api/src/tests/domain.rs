//! The cluster's domain: the setting, the previews' URLs and the session at the API's host.

use super::harness::{TestApi, TestResponse, app};
use crate::Config;
use crate::testing::FakeControlPlane;
use cluster::{Command, FORMAT_VERSION, Principal};
use serde_json::{Value, json};

const HOST: &str = "ekiden.example.net";

/// An API with TLS, and its admin token.
pub(super) struct Admin {
    pub(super) world: TestApi,
    token: String,
}

impl Admin {
    pub(super) async fn new() -> Self {
        let fake = FakeControlPlane::new();
        fake.add_node("n1", 4, 4096);
        fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
        let world = TestApi::with(fake, Config { is_secure: true, ..Config::default() });
        let created = world.call("POST /v3/tokens", json!({ "name": "admin", "role": "admin" })).await;
        Self { world, token: created.json()["token"].as_str().unwrap().to_owned() }
    }

    pub(super) async fn call(&self, line: &str, body: Value) -> TestResponse {
        let bearer = format!("Bearer {}", self.token);
        let headers = [("content-type", "application/json"), ("authorization", &bearer)];
        self.world.send(line, &headers, if body.is_null() { String::new() } else { body.to_string() }).await
    }

    pub(super) async fn set(&self, change: Value) -> TestResponse {
        self.call("PATCH /v3/settings", change).await
    }

    /// Sends a request as a browser does to the API's host. Returns the status and the cookie that it sets.
    async fn browse(&self, line: &str, headers: &[(&str, &str)], body: String) -> (u16, String) {
        use tower::ServiceExt as _;
        let (method, uri) = line.split_once(' ').unwrap();
        let request = http::Request::builder().method(method).uri(uri).header("host", HOST);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let request = request.header("content-type", "application/json").body(axum::body::Body::from(body));
        let response = self.world.router.clone().oneshot(request.unwrap()).await.unwrap();
        let cookie = response.headers().get("set-cookie").map_or("", |value| value.to_str().unwrap());
        (response.status().as_u16(), cookie.to_owned())
    }
}

#[tokio::test]
async fn invalid_domain_and_plain_http_change_nothing() {
    let admin = Admin::new().await;
    let response = admin.set(json!({ "domain": "https://example.net", "exec": true })).await;
    assert!(response.status == 422 && response.text.contains("without a scheme"), "{}", response.text);
    assert!(cluster::is_default(admin.world.fake.state().node_defaults()));
    let response = TestApi::new().call("PATCH /v3/settings", json!({ "domain": "example.net" })).await;
    assert!(response.status == 422 && response.text.contains("plain HTTP"), "{}", response.text);
}

#[tokio::test]
async fn previews_get_urls_once_the_cluster_has_a_domain() {
    let admin = Admin::new().await;
    let mut web = app("/staging/web", 1);
    web["labels"] = json!({ "EKIDEN_INGRESS_0_HOST": "staging.example.net" });
    assert_eq!(admin.call("POST /v2/apps", web).await.status, 201);
    let preview = async |name: &str| {
        admin.world.fake.settle();
        let path = format!("/v3/environments/previews/{name}");
        let put = admin.call(&format!("PUT {path}"), json!({ "base": "/staging", "full": true })).await;
        assert!(put.status < 300, "{}", put.text);
        admin.call(&format!("GET {path}"), Value::Null).await.json()
    };
    assert_eq!(preview("pr-1").await["needsDomain"], true);
    let settings = admin.set(json!({ "domain": "Example.net" })).await.json();
    assert_eq!(settings["domain"]["url"], "https://ekiden.example.net", "{settings}");
    for name in ["pr-1", "pr-2"] {
        let shown = preview(name).await;
        assert_eq!(shown["apps"][0]["urls"], json!([format!("https://web-{name}.preview.example.net")]), "{shown}");
        assert_eq!(shown["needsDomain"], Value::Null);
    }
    assert_eq!(admin.set(json!({ "domain": "none" })).await.json()["domain"], Value::Null);
}

#[tokio::test]
async fn apps_under_the_domain_can_neither_use_nor_plant_a_session() {
    let admin = Admin::new().await;
    let (own, login) = (("origin", "https://ekiden.example.net"), json!({ "token": admin.token }).to_string());
    assert_eq!(admin.browse("POST /v3/session", &[own], login.clone()).await.0, 421);
    admin.set(json!({ "domain": "example.net" })).await;
    let (status, set) = admin.browse("POST /v3/session", &[own], login).await;
    assert!(status == 200 && set.starts_with("__Host-ekiden-token=") && set.ends_with("; Path=/; Secure"), "{set}");

    let session = ("cookie", set.split(';').next().unwrap());
    let planted = format!("ekiden-token={}", admin.token);
    let both = format!("ekiden-token=planted; {}", session.1);
    for (headers, expected) in [
        (vec![session, ("sec-fetch-site", "same-origin")], 200),
        (vec![("cookie", both.as_str()), own], 200),
        (vec![("cookie", planted.as_str())], 401),
        (vec![session, ("sec-fetch-site", "same-site")], 401),
        (vec![session, ("origin", "https://shop.example.net")], 401),
        (vec![session, ("origin", "http://ekiden.example.net")], 401),
    ] {
        assert_eq!(admin.browse("GET /v3/settings", &headers, String::new()).await.0, expected, "{headers:?}");
    }
    let foreign = [session, ("origin", "https://shop.example.net")];
    assert_eq!(admin.browse("PATCH /v3/settings", &foreign, json!({ "exec": true }).to_string()).await.0, 403);
}
