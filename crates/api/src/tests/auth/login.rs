//! Single sign-on against a scripted identity provider.

mod providers;
mod routes;

use crate::context::Config;
use crate::login::{Grant, OidcConfig};
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, TestResponse};
use axum::Router;
use axum::routing::{get, post};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cluster::{Command, PathId, Principal, Role, TokenOptions};
use control::truncated_sha256;
use http::{StatusCode, header};
use openidconnect::PrivateSigningKey as _;
use openidconnect::core::{CoreHmacKey, CoreJwsSigningAlgorithm};
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::net::TcpListener;

/// The client secret, which the provider also uses to sign ID tokens.
const SECRET: &str = "a secret that both sides know";
const BEARER: &str = "Bearer root";

/// A scripted identity provider.
struct MockProvider {
    issuer: String,
    /// Queued responses of the token endpoint.
    responses: Arc<Mutex<VecDeque<(u16, Value)>>>,
    /// Bodies of the token requests received.
    token_requests: Arc<Mutex<Vec<String>>>,
}

impl MockProvider {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let issuer = format!("http://{}", listener.local_addr().unwrap());
        let (responses, token_requests) = <(Arc<Mutex<VecDeque<(u16, Value)>>>, Arc<Mutex<Vec<String>>>)>::default();
        let at = |path: &str| format!("{issuer}{path}");
        let metadata = json!({
            "issuer": issuer, "authorization_endpoint": at("/auth"), "token_endpoint": at("/token"),
            "jwks_uri": at("/keys"), "device_authorization_endpoint": at("/device"),
            "response_types_supported": ["code"], "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": ["HS256"],
        });
        let device = json!({
            "device_code": "d7", "user_code": "ABCD", "verification_uri": at("/type"), "expires_in": 600, "interval": 5,
        });
        let says =
            |value: Value| move || async move { ([(header::CONTENT_TYPE, "application/json")], value.to_string()) };
        let (next, heard) = (Arc::clone(&responses), Arc::clone(&token_requests));
        let token = move |body: String| async move {
            heard.lock().unwrap().push(body);
            let (status, value) = next.lock().unwrap().pop_front().expect("no response was queued for this request");
            let json = [(header::CONTENT_TYPE, "application/json")];
            (StatusCode::from_u16(status).unwrap(), json, value.to_string())
        };
        let router = Router::new()
            .route("/.well-known/openid-configuration", get(says(metadata)))
            .route("/keys", get(says(json!({ "keys": [] }))))
            .route("/device", post(says(device)))
            .route("/token", post(token));
        tokio::spawn(async move { axum::serve(listener, router).await });
        Self { issuer, responses, token_requests }
    }

    fn responses(&self, status: u16, value: Value) {
        self.responses.lock().unwrap().push_back((status, value));
    }

    /// Queues an ID token with these claims over the defaults.
    fn queue_id_token(&self, claims: &Value) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        let mut all = json!({
            "iss": self.issuer, "aud": "ekiden", "sub": "7", "iat": now, "exp": now + 60, "email": "anna@pay.example",
            "groups": ["pay"],
        });
        all.as_object_mut().unwrap().extend(claims.as_object().unwrap().clone());
        let part = |it: Value| URL_SAFE_NO_PAD.encode(it.to_string());
        let signed = format!("{}.{}", part(json!({ "alg": "HS256", "typ": "JWT" })), part(all));
        let key = CoreHmacKey::new(SECRET);
        let signature = key.sign(&CoreJwsSigningAlgorithm::HmacSha256, signed.as_bytes()).unwrap();
        let token = format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature));
        self.responses(200, json!({ "access_token": "a", "token_type": "Bearer", "id_token": token }));
    }

    /// Returns a cluster that uses this provider and has an admin token.
    fn world(&self) -> TestApi {
        self.world_with(None)
    }

    /// The same, with an optional audit log directory.
    fn world_with(&self, archive: Option<PathBuf>) -> TestApi {
        let login = OidcConfig {
            name: "Example ID".to_owned(),
            issuer: self.issuer.clone(),
            client_id: "ekiden".to_owned(),
            client_secret: Some(SECRET.to_owned()),
            device_client: None,
            public_url: None,
            ca: None,
            scopes: vec!["email".to_owned()],
            name_claim: "email".to_owned(),
            groups_claim: "groups".to_owned(),
            session_ttl: Duration::from_hours(12),
            recheck_interval: Duration::from_hours(1),
            groups: vec![Grant::parse("pay", "deployer", "/pay").unwrap()],
        };
        let config = Config { login: Some(login), archive, ..Config::default() };
        let world = TestApi::with(FakeControlPlane::new(), config);
        let options = TokenOptions {
            name: "root".to_owned(),
            sum: truncated_sha256("root"),
            role: Role::Admin,
            scope: PathId::root(),
            for_ms: None,
            replaces: false,
            is_oidc_session: false,
        };
        world.fake.apply(Principal::Leader, Command::AddToken { options }).unwrap();
        world
    }
}

/// A browser with a login in progress.
struct Browser {
    /// The parameters of the authorization URL.
    params: BTreeMap<String, String>,
    cookie: String,
}

const PAGE: [(&str, &str); 2] = [("content-type", "application/json"), ("origin", "http://ekiden:8080")];

impl Browser {
    async fn begin(world: &TestApi) -> Self {
        let response = world.send("POST /v3/login", &PAGE, "").await;
        assert_eq!(response.status, 200, "{}", response.text);
        let url = response.json()["url"].as_str().unwrap().to_owned();
        let query = url.split_once('?').unwrap().1;
        let params = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
        let cookie = response.header("set-cookie").to_owned();
        assert!(cookie.contains("; HttpOnly; SameSite=Strict;"), "{cookie}");
        Self { params, cookie: cookie.split(';').next().unwrap().to_owned() }
    }

    async fn finish(&self, world: &TestApi, state: &str) -> TestResponse {
        let body = json!({ "code": "c1", "state": state }).to_string();
        world.send("POST /v3/login/code", &[&PAGE[..], &[("cookie", &self.cookie)]].concat(), body).await
    }
}

fn parse_problem(response: &TestResponse) -> (u16, String, String) {
    let problem = response.json();
    let text = |name: &str| problem[name].as_str().unwrap_or_default().to_owned();
    (response.status, text("code"), text("detail"))
}

#[tokio::test]
async fn browser_login_creates_session_token() {
    let provider = MockProvider::start().await;
    let world = provider.world();
    assert_eq!(world.call("GET /v3/session", Value::Null).await.json()["provider"], "Example ID");
    let browser = Browser::begin(&world).await;
    let reported = |name: &str| browser.params[name].as_str();
    assert_eq!((reported("redirect_uri"), reported("response_type")), ("http://ekiden:8080/ui/login", "code"));
    assert_eq!((reported("scope"), reported("code_challenge_method")), ("openid email", "S256"));

    provider.queue_id_token(&json!({ "nonce": reported("nonce") }));
    let response = browser.finish(&world, reported("state")).await;
    let who = response.json();
    assert_eq!((who["name"].as_str(), who["role"].as_str()), (Some("anna@pay.example"), Some("deployer")), "{who}");
    let kept = response.header("set-cookie");
    assert!(kept.starts_with("ekiden-token=ekiden_") && kept.contains("Max-Age=43200"), "{kept}");
    let asked = provider.token_requests.lock().unwrap().join(" ");
    assert!(asked.contains("code=c1") && asked.contains("code_verifier="), "{asked}");

    let cookie = kept.split(';').next().unwrap().to_owned();
    let as_anna = [("cookie", cookie.as_str())];
    assert_eq!(world.send("GET /v2/apps", &as_anna, "").await.status, 200);
    let list = world.send("GET /v3/tokens", &[("authorization", BEARER)], "").await.json();
    assert_eq!((&list["tokens"][0]["name"], &list["tokens"][0]["ofLogin"]), (&json!("anna@pay.example"), &json!(true)));
    let by_anna = [&PAGE[..], &as_anna].concat();
    assert_eq!(world.send("DELETE /v3/session", &by_anna, "").await.status, 204);
    assert_eq!(world.send("GET /v2/apps", &as_anna, "").await.status, 401, "logging out revokes the token");
}

#[tokio::test]
async fn only_originating_browser_can_finish_login() {
    let provider = MockProvider::start().await;
    let world = provider.world();
    let (browser, other) = (Browser::begin(&world).await, Browser::begin(&world).await);
    // Anyone can compute the state for an empty secret.
    let (none, nobodys) = (String::new(), "state ");
    let nobodys = URL_SAFE_NO_PAD.encode(<sha2::Sha256 as sha2::Digest>::digest(nobodys));
    let unknown = Browser { params: BTreeMap::new(), cookie: none };
    for (browser, state) in [(&browser, &other.params["state"]), (&browser, &String::new()), (&unknown, &nobodys)] {
        let (status, code, _) = parse_problem(&browser.finish(&world, state).await);
        assert_eq!((status, code.as_str()), (403, "E0138"));
    }
    assert!(provider.token_requests.lock().unwrap().is_empty(), "the provider must not be called");
    provider.queue_id_token(&json!({ "nonce": other.params["nonce"] }));
    assert_eq!(
        parse_problem(&browser.finish(&world, &browser.params["state"]).await).1,
        "E0138",
        "the nonce belongs to another login"
    );

    let foreign =
        [("content-type", "application/json"), ("origin", "http://evil.example"), ("cookie", &browser.cookie)];
    let body = json!({ "code": "c1", "state": browser.params["state"] }).to_string();
    assert_eq!(parse_problem(&world.send("POST /v3/login/code", &foreign, body).await).1, "E0112");
}

#[tokio::test]
async fn failed_login_reports_reason() {
    let provider = MockProvider::start().await;
    let dir = std::env::temp_dir().join(format!("ekiden-logins-{}", std::process::id()));
    let world = provider.world_with(Some(dir.clone()));
    let browser = Browser::begin(&world).await;
    let (state, nonce) = (&browser.params["state"], json!({ "nonce": browser.params["nonce"] }));
    let with = |name: &str, value: Value| {
        let mut claims = nonce.clone();
        claims[name] = value;
        claims
    };
    let cases: [(&dyn Fn(), u16, &str, &str); 7] = [
        (
            &|| provider.queue_id_token(&with("groups", json!(["all", "x"]))),
            403,
            "E0139",
            "no role is granted to the groups 'all', 'x'",
        ),
        (
            &|| provider.queue_id_token(&with("exp", json!(1_000_000))),
            500,
            "E0137",
            "its clock differs from this server's",
        ),
        (
            &|| provider.queue_id_token(&with("aud", json!("other"))),
            500,
            "E0137",
            "failed verification: Invalid audiences",
        ),
        (&|| provider.queue_id_token(&with("email", Value::Null)), 500, "E0137", "did not send the claim 'email'"),
        (
            &|| provider.responses(401, json!({ "error": "invalid_client" })),
            500,
            "E0137",
            "`client_id` or the client secret",
        ),
        (&|| provider.responses(400, json!({ "error": "invalid_grant" })), 403, "E0138", "log in again"),
        (
            &|| provider.responses(200, json!({ "access_token": "a", "token_type": "Bearer" })),
            500,
            "E0137",
            "did not send an ID token",
        ),
    ];
    for (says, status, code, detail) in cases {
        says();
        let seen = parse_problem(&browser.finish(&world, state).await);
        assert_eq!((seen.0, seen.1.as_str()), (status, code), "{}", seen.2);
        assert!(seen.2.contains(detail), "{detail}: {}", seen.2);
    }
    // The audit log names a denied user who authenticated.
    let denied = loop {
        let audit = world.send("GET /v3/audit?own", &[("authorization", BEARER)], "").await.json();
        let entries = audit["entries"].as_array().unwrap().clone();
        if entries.len() == 7 {
            break entries[0].clone();
        }
        tokio::task::yield_now().await;
    };
    assert_eq!((&denied["user"], &denied["status"]), (&json!("anna@pay.example"), &json!(403)));
    std::fs::remove_dir_all(dir).unwrap();
}

#[tokio::test]
async fn reports_unreachable_or_mismatched_provider() {
    let provider = MockProvider::start().await;
    let nowhere = MockProvider { issuer: "http://127.0.0.1:1".to_owned(), ..MockProvider::start().await };
    let slash = MockProvider { issuer: format!("{}/", provider.issuer), ..MockProvider::start().await };
    for (it, status, code, detail) in
        [(&nowhere, 503, "E0136", "cannot reach Example ID"), (&slash, 500, "E0137", "`issuer` does not match")]
    {
        let seen = parse_problem(&it.world().send("POST /v3/login", &PAGE, "").await);
        assert_eq!((seen.0, seen.1.as_str()), (status, code), "{}", seen.2);
        assert!(seen.2.contains(detail), "{}", seen.2);
    }
    assert_eq!(parse_problem(&TestApi::new().send("POST /v3/login", &PAGE, "").await).1, "E0135");
}

#[tokio::test]
async fn device_login_polls_until_approved() {
    let provider = MockProvider::start().await;
    let world = provider.world();
    let begun = world.call("POST /v3/login/device", json!({})).await.json();
    assert_eq!((&begun["userCode"], &begun["intervalSeconds"]), (&json!("ABCD"), &json!(5)), "{begun}");
    let look = async |interval: u64| {
        world.call("POST /v3/login/device/look", json!({ "deviceCode": "d7", "intervalSeconds": interval })).await
    };
    for (error, interval) in [("authorization_pending", 5), ("slow_down", 10), ("authorization_pending", 10)] {
        provider.responses(400, json!({ "error": error }));
        let response = look(if error == "slow_down" { 5 } else { interval }).await;
        assert_eq!((response.status, &response.json()["intervalSeconds"]), (202, &json!(interval)), "{error}");
    }
    provider.queue_id_token(&json!({}));
    let token = look(10).await.json()["token"].clone();
    assert_eq!((&token["name"], &token["scope"]), (&json!("anna@pay.example"), &json!("/pay")));
    let bearer = format!("Bearer {}", token["token"].as_str().unwrap());
    assert_eq!(world.send("GET /v2/apps", &[("authorization", &bearer)], "").await.status, 200);
    provider.responses(400, json!({ "error": "access_denied" }));
    assert_eq!(parse_problem(&look(10).await).1, "E0138");
}
