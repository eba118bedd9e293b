//! Authorization of every route for every role, inside and outside the token's scope.

use crate::context::Config;
use crate::route::Access;
use crate::route::{Endpoint, Route};
use crate::router::routes::ROUTES;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use cluster::{Command, PathId, Principal, Role, TokenOptions};
use control::truncated_sha256;
use serde_json::{Value, json};

/// Appears in everything that tokens scoped to `/pay` must not see.
const CANARY: &str = "canary7f3a";

/// Returns the token with this role and scope.
fn token(role: Role, scope: &str) -> String {
    format!("{role} of {scope}")
}

/// Sets up two teams with one app each, and a token for each role in each scope.
async fn setup() -> TestApi {
    let world = TestApi::new();
    for id in ["/pay/api", "/canary7f3a/api"] {
        let mut it = app(id, 1);
        it["env"] = json!({ "TEAM": id });
        world.run(it).await;
    }
    for scope in ["/", "/pay"] {
        for role in Role::ALL.into_iter().rev() {
            let (name, scope) = (token(role, scope), PathId::parse(scope).unwrap());
            let options = TokenOptions {
                sum: truncated_sha256(&name),
                name,
                role,
                scope,
                for_ms: None,
                replaces: false,
                is_oidc_session: false,
            };
            world.fake.apply(Principal::Leader, Command::AddToken { options }).unwrap();
        }
    }
    world
}

/// Builds a valid request for a route that targets this group or its app.
fn request(world: &TestApi, route: &Route, group: &str) -> (String, Value) {
    let state = world.fake.state();
    let app = format!("{group}/api");
    let of_app = |it: &str| it == format!("/{app}");
    let task = state.instances().find(|it| of_app(it.app.as_str())).map_or_else(String::new, |it| it.id.to_string());
    let deployment = state.deployments().find(|it| it.changes.keys().any(|it| of_app(it.as_str())));
    let deployment = deployment.map_or_else(String::new, |it| it.id.to_string());
    let mut path = route.path.to_owned();
    for (name, value) in [
        ("{id}", if route.path.contains("/groups/") { group } else { &app }),
        ("{group}", group),
        ("{task}", &task),
        ("{instance}", &task),
        ("{orphan}", &task),
        ("{deployment}", &deployment),
        ("{channel}", "slack"),
        ("{node}", "n1"),
        ("{owner}", "viewer%20of%20%2F"),
        ("{code}", "E0142"),
        ("{problem}", "node-lost"),
    ] {
        path = path.replace(name, value);
    }
    let version = "2026-11-21T00:00:00.000Z";
    let path =
        path.replace("{version}", version).replace("{lock}", &task).replace("{page}", "x").replace("{asset}", "x");
    let query = match route.action.endpoint {
        Endpoint::Logs | Endpoint::Stats | Endpoint::Traffic | Endpoint::ImageUpload => format!("?app=/{app}"),
        Endpoint::Happenings => "?tail=1000".to_owned(),
        Endpoint::AppPutMany | Endpoint::AppPut | Endpoint::AppPatch | Endpoint::AppPatchMany | Endpoint::AppDelete => {
            "?force=true".to_owned()
        }
        _ => String::new(),
    };
    let id = format!("/{app}");
    let body = match route.action.endpoint {
        _ if route.method == "GET" || route.method == "DELETE" => Value::Null,
        Endpoint::AppPutMany | Endpoint::AppPatchMany => json!([{ "id": id, "instances": 2 }]),
        Endpoint::AppPut | Endpoint::AppPatch => json!({ "instances": 2 }),
        Endpoint::GroupCreate | Endpoint::GroupPut | Endpoint::GroupPatch => json!({ "id": format!("/{group}") }),
        Endpoint::Deploy | Endpoint::Plan => json!({ "apps": [{ "id": id, "instances": 2 }] }),
        Endpoint::Apply | Endpoint::ApplyPlan => json!({ "directory": "d", "apps": [{ "id": id, "instances": 2 }] }),
        Endpoint::Rollback | Endpoint::RollbackPlan => json!({ "apps": [{ "id": id }] }),
        Endpoint::LockAdd => json!({ "path": id, "reason": "test" }),
        Endpoint::ProblemMute => json!({ "code": "app-down", "subject": id, "reason": "test", "for": "1h" }),
        Endpoint::SecretSet => json!({ "value": "x" }),
        Endpoint::TasksDelete => json!({ "ids": [task] }),
        Endpoint::TokenAdd => json!({ "name": "new", "scope": format!("/{group}") }),
        Endpoint::AppCreate => crate::tests::harness::app(&format!("/{group}/new"), 1),
        _ => json!({}),
    };
    (format!("{} {path}{query}", route.method), body)
}

/// Sends a request. Returns the status and, unless it is a stream, the body.
async fn send(world: &TestApi, route: &Route, line: &str, token: &str, body: &Value) -> (u16, String) {
    let bearer = format!("Bearer {token}");
    let mut headers = vec![("content-type", "application/json")];
    headers.extend((!token.is_empty()).then_some(("authorization", bearer.as_str())));
    let endpoint = route.action.endpoint;
    if matches!(endpoint, Endpoint::Events | Endpoint::Stream | Endpoint::DeploymentEvents) || endpoint.is_web_socket()
    {
        return (world.head(line, &headers).await.0, String::new());
    }
    let text = if body.is_null() { String::new() } else { body.to_string() };
    let (status, _, bytes) = world.raw(line, &headers, text).await;
    (status, String::from_utf8_lossy(&bytes).into_owned())
}

#[tokio::test]
async fn every_route_enforces_role_and_scope() {
    for route in &*ROUTES {
        let world = setup().await;
        let rule = route.action.access;
        let (line, body) = request(&world, route, "pay");
        let unknown = send(&world, route, &line, "", &body).await.0;
        assert_eq!(unknown == 401, rule != Access::Public, "{line} without a token: {unknown}");
        assert_eq!(send(&world, route, &line, "no such token", &body).await.0 == 401, rule != Access::Public, "{line}");

        for role in Role::ALL {
            let may = match rule {
                Access::Public => true,
                Access::InScope(needs) => role >= needs,
                Access::ClusterWide(_) => false,
            };
            // Inside the scope.
            let world = self::setup().await;
            let (line, body) = request(&world, route, "pay");
            let (status, text) = send(&world, route, &line, &token(role, "/pay"), &body).await;
            // A node that disallows exec also returns 403.
            let is_denied = status == 403 && !text.contains("exec is disabled");
            // Routes without a group apply to the root, and the revoked token has another scope.
            let is_of_groups = ["/v2/groups", "/v3/policies"].iter().any(|it| route.path.starts_with(it));
            let is_far = is_of_groups && !route.path.contains("{id}") && route.method != "GET"
                || route.action.endpoint == Endpoint::TokenRevoke;
            assert!(if may { !is_denied || is_far } else { is_denied }, "{line}: {role} of /pay got {status} {text}");
            assert!(!text.contains(CANARY), "{line}: {role} of /pay sees {text}");

            // Outside the scope, nothing is visible or changeable.
            let before = world.fake.state();
            let (line, body) = request(&world, route, CANARY);
            let (status, text) = send(&world, route, &line, &token(role, "/pay"), &body).await;
            // Echoing the request's own path is not a leak.
            let output =
                text.replace(&format!("/{CANARY}/"), "").replace(&format!("/{CANARY}"), "").replace(CANARY, "");
            assert!(!output.contains("TEAM") || !text.contains(CANARY), "{line}: {role} of /pay sees {text}");
            assert!(status != 200 || !text.contains(CANARY), "{line}: {role} of /pay sees {text}");
            let (id, after) = (cluster::AppId::parse("/canary7f3a/api").unwrap(), world.fake.state());
            assert_eq!(before.app(&id), after.app(&id), "{line}: {role} of /pay changed an app outside its scope");
            let n_there = |it: &cluster::State| it.apps().filter(|it| it.id.as_str().contains(CANARY)).count();
            assert_eq!(n_there(&before), n_there(&after), "{line}: {role} of /pay created an app outside its scope");
        }
        for role in Role::ALL {
            let world = self::setup().await;
            let may = match rule {
                Access::Public => true,
                Access::InScope(needs) | Access::ClusterWide(needs) => role >= needs,
            };
            let (line, body) = request(&world, route, "pay");
            let (status, text) = send(&world, route, &line, &token(role, "/"), &body).await;
            let is_denied = status == 403 && !text.contains("exec is disabled");
            assert_eq!(is_denied, !may, "{line}: {role} of / got {status} {text}");
        }
    }
}

#[tokio::test]
async fn creates_lists_and_revokes_tokens() {
    let world = TestApi::new();
    let who = world.call("GET /v3/session", Value::Null).await.json();
    assert_eq!(who, json!({ "needsToken": false, "role": "admin" }));
    // The first token must be an admin token.
    let response = world.call("POST /v3/tokens", json!({ "name": "ci", "role": "deployer" })).await;
    assert_eq!((response.status, response.json()["code"].as_str()), (409, Some("E0117")));
    let root = world.call("POST /v3/tokens", json!({ "name": "anna", "role": "admin" })).await;
    assert_eq!((root.status, root.header("location")), (201, "http://ekiden:8080/v3/tokens/anna"));
    let root = format!("Bearer {}", root.json()["token"].as_str().unwrap());
    let as_root = [("authorization", root.as_str()), ("content-type", "application/json")];

    let response = world.call("GET /v2/apps", Value::Null).await;
    assert_eq!((response.status, response.header("www-authenticate")), (401, "Bearer realm=\"ekiden\""));
    let requested = json!({ "name": "ci", "role": "deployer", "scope": "/pay", "for": "90d" });
    let ci = world.send("POST /v3/tokens", &as_root, requested.to_string()).await.json();
    let secret = ci["token"].as_str().unwrap().to_owned();
    assert!(secret.starts_with("ekiden_") && secret.len() == 50);
    let list = world.send("GET /v3/tokens", &as_root, "").await;
    let names: Vec<_> = list.json()["tokens"].as_array().unwrap().iter().map(|it| it["name"].clone()).collect();
    assert_eq!(names, ["anna", "ci"]);
    assert!(!list.text.contains(&secret));

    // The token's owner is recorded, not the `Ekiden-User` header.
    let bearer = format!("token={secret}");
    let as_ci = [("authorization", bearer.as_str()), ("content-type", "application/json"), ("ekiden-user", "anna")];
    let response = world.send("POST /v2/apps", &as_ci, app("/pay/api", 1).to_string()).await;
    assert_eq!(response.status, 201, "{}", response.text);
    let by = world.send("GET /v3/apps/pay/api/versions", &as_ci, "").await.text;
    assert!(by.contains("\"ci\"") || by.contains("ci "), "{by}");
    let response = world.send("POST /v2/apps", &as_ci, app("/payroll/api", 1).to_string()).await;
    assert_eq!(response.status, 403);
    assert_eq!(
        response.json()["message"],
        "'ci' has the role deployer on '/pay', which does not include '/payroll/api'"
    );

    assert_eq!(world.send("DELETE /v3/tokens/ci", &as_root, "").await.status, 204);
    assert_eq!(world.send("GET /v2/apps", &as_ci, "").await.status, 401);
    assert_eq!(world.send("DELETE /v3/tokens/anna", &as_root, "").await.status, 409);
    for (body, place) in [
        (json!({}), "/name"),
        (json!({ "name": "a\nb" }), "/name"),
        (json!({ "name": "a", "role": "root" }), "/role"),
        (json!({ "name": "a", "scope": "/A b" }), "/scope"),
        (json!({ "name": "a", "for": "soon" }), "/for"),
        (json!({ "name": "a", "scop": "/pay" }), "/scop"),
    ] {
        let response = world.send("POST /v3/tokens", &as_root, body.to_string()).await;
        assert_eq!(response.status, 422, "{body}");
        assert!(response.text.contains(&format!("\"{place}\"")), "{body}: {}", response.text);
    }
}

#[tokio::test(start_paused = true)]
async fn revoking_token_closes_its_streams() {
    let world = setup().await;
    for (path, role) in [("/v2/events", Role::Viewer), ("/v3/stream", Role::Deployer)] {
        let name = token(role, "/pay");
        let (line, bearer) = (format!("GET {path}"), format!("Bearer {name}"));
        let headers = [("authorization", bearer.as_str()), ("accept", "text/event-stream")];
        let (status, _) = world.head(&line, &headers).await;
        assert_eq!(status, 200);
        let open = world.bytes(&line, &headers);
        let revoked = async {
            tokio::time::sleep(std::time::Duration::from_secs(30)).await;
            world.fake.apply(Principal::Leader, Command::RevokeToken { name: name.clone() }).unwrap();
        };
        let ((_, bytes), ()) = tokio::join!(open, revoked);
        assert!(!bytes.is_empty(), "{path} was open until the revocation");
    }
}

#[tokio::test]
async fn session_cookie_is_http_only_and_same_site() {
    let world = setup().await;
    let secret = token(Role::Viewer, "/pay");
    let body = json!({ "token": secret }).to_string();
    let page = [("content-type", "application/json"), ("origin", "http://ekiden:8080")];
    let response = world.send("POST /v3/session", &page, body.clone()).await;
    assert_eq!(response.json()["role"], "viewer");
    let cookie = response.header("set-cookie").to_owned();
    assert!(cookie.contains("; HttpOnly; SameSite=Strict;") && !cookie.contains("Secure"), "{cookie}");
    let kept = cookie.split(';').next().unwrap();
    assert_eq!(world.send("GET /v2/apps", &[("cookie", kept)], "").await.status, 200);

    // A cross-origin request is rejected even with the cookie.
    let foreign = [("cookie", kept), ("origin", "http://evil.example"), ("content-type", "application/json")];
    assert_eq!(world.send("DELETE /v3/session", &foreign, "").await.status, 403);
    let wrong = world.send("POST /v3/session", &page, json!({ "token": "x" }).to_string()).await;
    assert_eq!((wrong.status, wrong.header("set-cookie")), (401, ""));
    assert!(world.send("DELETE /v3/session", &page, "").await.header("set-cookie").contains("Max-Age=0"));
}

#[tokio::test]
async fn exposed_api_requires_token_before_first_one_exists() {
    let world =
        TestApi::with(FakeControlPlane::new(), Config { first_token: Some("/nowhere".into()), ..Config::default() });
    for (line, expect) in [("GET /ping", 200), ("GET /v3/session", 200), ("GET /v2/apps", 401), ("GET /metrics", 401)] {
        assert_eq!(world.call(line, Value::Null).await.status, expect, "{line}");
    }
    assert_eq!(world.call("POST /v3/tokens", json!({ "name": "a", "role": "admin" })).await.status, 401);
}
