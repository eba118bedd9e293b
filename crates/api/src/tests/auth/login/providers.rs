//! The device flow and ID token checks, against a mock with the rules of different providers.

use crate::login::{DeviceClient, DevicePoll, Grant, LoginError, OidcConfig, Provider};
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cluster::{Hash128, Role};
use http::{HeaderMap, StatusCode, header};
use openidconnect::PrivateSigningKey as _;
use openidconnect::core::{CoreEdDsaPrivateSigningKey, CoreJwsSigningAlgorithm};
use serde_json::{Value, json};
use std::future::ready;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::net::TcpListener;

/// Signs the mock's ID tokens.
const TEST_KEY: &str = "MC4CAQAwBQYDK2VwBCIEIAMJZCJbL/uDRBJk96gYU5vGrwBjfOwnWHidRm0m4+PI";

struct Mock {
    /// The only credentials that it accepts, in the form of [`credentials`].
    accepts: &'static str,
    /// Claims in addition to those of a user in the group `pay`.
    claims: Value,
    /// The error code of the token endpoint, if it fails.
    error: Option<&'static str>,
    graph_status: StatusCode,
}

impl Default for Mock {
    fn default() -> Self {
        Self { accepts: "client_id=cli", claims: json!({}), error: None, graph_status: StatusCode::OK }
    }
}

/// Lists the credentials in a request.
fn credentials(headers: &HeaderMap, body: &str) -> String {
    let basic = headers.get(header::AUTHORIZATION).map(|it| STANDARD.decode(&it.as_bytes()[6..]).unwrap());
    let basic = basic.map(|it| format!("basic={}", String::from_utf8(it).unwrap()));
    let fields = body.split('&').filter(|it| it.starts_with("client_")).map(str::to_owned);
    basic.into_iter().chain(fields).collect::<Vec<_>>().join(" ")
}

impl Mock {
    /// Returns the issuer URL, and the credentials of each request.
    async fn start(self) -> (String, Arc<Mutex<Vec<String>>>) {
        let Self { accepts, claims: extra, error, graph_status } = self;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = listener.local_addr().unwrap().to_string();
        let issuer = format!("http://{host}");
        let at = |path: &str| format!("{issuer}{path}");
        let metadata = json!({
            "issuer": issuer, "authorization_endpoint": at("/auth"), "token_endpoint": at("/token"),
            "jwks_uri": at("/keys"), "device_authorization_endpoint": at("/device"), "msgraph_host": host,
            "response_types_supported": ["code"], "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": ["EdDSA"],
            "token_endpoint_auth_methods_supported": ["client_secret_basic", "client_secret_post"],
        });
        let pem = format!("-----BEGIN PRIVATE KEY-----\n{TEST_KEY}\n-----END PRIVATE KEY-----\n");
        let key = CoreEdDsaPrivateSigningKey::from_ed25519_pem(&pem, None).unwrap();
        let keys = json!({ "keys": [key.as_verification_key()] });

        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        let mut claims = json!({
            "iss": issuer, "aud": if accepts.contains("web") { "web" } else { "cli" }, "sub": "7",
            "iat": now, "exp": now + 600, "email": "anna@pay.example", "groups": ["pay"],
        });
        claims.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
        let encode = |it: Value| URL_SAFE_NO_PAD.encode(it.to_string());
        let signed = format!("{}.{}", encode(json!({ "alg": "EdDSA" })), encode(claims));
        let signature = key.sign(&CoreJwsSigningAlgorithm::EdDsa, signed.as_bytes()).unwrap();
        let id_token = format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature));

        let seen = Arc::<Mutex<Vec<String>>>::default();
        let endpoint = |status: StatusCode, response: Value| {
            let seen = Arc::clone(&seen);
            post(move |headers: HeaderMap, body: String| {
                let found = credentials(&headers, &body);
                let rejection = (StatusCode::UNAUTHORIZED, Json(json!({ "error": "invalid_client" })));
                let response = if found == accepts { (status, Json(response.clone())) } else { rejection };
                seen.lock().unwrap().push(found);
                ready(response)
            })
        };
        // Google spells it `verification_url`.
        let device = json!({ "device_code": "d", "user_code": "U", "verification_url": at("/go"), "expires_in": 600 });
        let token = match error {
            Some(error) => endpoint(StatusCode::PRECONDITION_REQUIRED, json!({ "error": error })),
            None => {
                endpoint(StatusCode::OK, json!({ "access_token": "a", "token_type": "Bearer", "id_token": id_token }))
            }
        };
        let graph = move |headers: HeaderMap| {
            let status =
                if headers[header::AUTHORIZATION] == "Bearer a" { graph_status } else { StatusCode::UNAUTHORIZED };
            ready((status, Json(json!({ "value": ["other", "pay"] }))))
        };
        let router = Router::new()
            .route("/.well-known/openid-configuration", get(move || ready(Json(metadata.clone()))))
            .route("/keys", get(move || ready(Json(keys.clone()))))
            .route("/device", endpoint(StatusCode::OK, device))
            .route("/token", token)
            .route("/v1.0/me/getMemberObjects", post(graph));
        tokio::spawn(async move { axum::serve(listener, router).await });
        (issuer, seen)
    }

    /// Logs in with the public client `cli`.
    async fn log_in(self) -> Result<Option<Role>, LoginError> {
        log_in(login(self.start().await.0, Some(("cli", None)))).await
    }
}

fn login(issuer: String, device_client: Option<(&str, Option<&str>)>) -> OidcConfig {
    OidcConfig {
        name: "Example ID".to_owned(),
        issuer,
        client_id: "web".to_owned(),
        client_secret: Some("w".to_owned()),
        device_client: device_client.map(|it| DeviceClient { id: it.0.to_owned(), secret: it.1.map(str::to_owned) }),
        public_url: None,
        ca: None,
        scopes: Vec::new(),
        name_claim: "email".to_owned(),
        groups_claim: "groups".to_owned(),
        session_ttl: Duration::from_hours(12),
        recheck_interval: Duration::from_hours(1),
        groups: vec![Grant::parse("pay", "deployer", "/").unwrap(), Grant::parse("*", "viewer", "/").unwrap()],
    }
}

/// Runs the device flow with one poll. Returns `None` while the login is pending.
async fn log_in(login: OidcConfig) -> Result<Option<Role>, LoginError> {
    let provider = Provider::new(login);
    let device = provider.begin_device().await?;
    match provider.poll_device(device.device_code().secret(), 5).await? {
        DevicePoll::Done(person) => provider.login.token_options(&person, Hash128(1, 2)).map(|it| Some(it.role)),
        DevicePoll::Pending(_) => Ok(None),
    }
}

#[tokio::test]
async fn authenticates_the_device_client_as_the_provider_requires() {
    for (client, accepts, requests) in [
        (Some(("cli", None)), "client_id=cli", 2),
        (Some(("web", None)), "client_id=web", 2),
        (Some(("cli", Some("c"))), "client_id=cli client_secret=c", 2),
        (Some(("cli", Some("c"))), "basic=cli:c client_id=cli", 4),
        (None, "basic=web:w client_id=web", 2),
        (None, "basic=web:w", 4),
    ] {
        let (issuer, seen) = Mock { accepts, ..Mock::default() }.start().await;
        assert_eq!(log_in(login(issuer, client)).await, Ok(Some(Role::Deployer)), "{accepts}");
        assert_eq!(seen.lock().unwrap().len(), requests, "{accepts}");
    }
}

#[tokio::test]
async fn suggests_a_device_client_and_keeps_the_web_secret_out_of_the_body() {
    let (issuer, seen) = Mock::default().start().await;
    let error = log_in(login(issuer, None)).await.unwrap_err().to_string();
    assert!(error.contains("invalid_client") && error.contains("set `device_client_id`"), "{error}");
    assert_eq!(*seen.lock().unwrap(), ["basic=web:w client_id=web", "basic=web:w"]);
}

#[tokio::test]
async fn suspects_a_secret_that_is_url_encoded() {
    let (issuer, _) = Mock::default().start().await;
    let config = OidcConfig { client_secret: Some("a+b/c=".to_owned()), ..login(issuer, None) };
    let error = log_in(config).await.unwrap_err().to_string();
    assert!(error.contains("only letters and digits") && !error.contains("device_client_id"), "{error}");
}

#[tokio::test]
async fn understands_the_polling_errors_of_google_and_entra_id() {
    let poll = |error| Mock { error: Some(error), ..Mock::default() }.log_in();
    assert_eq!(poll("authorization_pending").await, Ok(None));
    for error in ["authorization_declined", "bad_verification_code"] {
        assert!(matches!(poll(error).await, Err(LoginError::Incomplete(_))), "{error}");
    }
}

#[tokio::test]
async fn accepts_a_second_audience_only_if_the_token_was_issued_to_this_client() {
    for (claims, is_accepted) in [
        (json!({ "aud": ["cli"] }), true),
        (json!({ "aud": ["api", "cli"], "azp": "cli" }), true),
        (json!({ "aud": ["api", "cli"], "azp": "api" }), false),
        (json!({ "aud": ["api", "cli"] }), false),
        (json!({ "aud": ["api", "web"], "azp": "cli" }), false),
    ] {
        let result = Mock { claims: claims.clone(), ..Mock::default() }.log_in().await;
        assert_eq!(result.is_ok(), is_accepted, "{claims}: {result:?}");
    }
}

#[tokio::test]
async fn looks_up_groups_after_an_overage_and_never_guesses_a_role() {
    for claims in
        [json!({ "groups": null, "_claim_names": { "groups": "src1" } }), json!({ "groups": null, "hasgroups": true })]
    {
        let mock = |graph_status| Mock { claims: claims.clone(), graph_status, ..Mock::default() };
        assert_eq!(mock(StatusCode::OK).log_in().await, Ok(Some(Role::Deployer)));
        let denied = mock(StatusCode::FORBIDDEN).log_in().await;
        assert!(matches!(&denied, Err(LoginError::Misconfigured(it)) if it.contains("User.Read")), "{denied:?}");
        assert!(matches!(mock(StatusCode::TOO_MANY_REQUESTS).log_in().await, Err(LoginError::Unavailable(_))));

        let mut without_groups = login(mock(StatusCode::FORBIDDEN).start().await.0, Some(("cli", None)));
        without_groups.groups.remove(0);
        assert_eq!(log_in(without_groups).await, Ok(Some(Role::Viewer)), "no grant depends on groups");
    }
}
