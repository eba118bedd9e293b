//! Routes, gateways and the Traefik feed.

use super::harness::{TestApi, app};
use cluster::state::format_version::{FORMAT_VERSION, GATEWAYS};
use cluster::{AppId, Command, NodeId, PathId, Principal};
use control::GatewayActivity;
use model::gateway::{GatewayInfo, Traffic};
use serde_json::{Value, json};

fn api() -> TestApi {
    let api = TestApi::new();
    let _ = api.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: GATEWAYS.since() });
    api
}

/// Registers an edge on `n1`, and returns its agent ID.
fn register_edge(api: &TestApi) -> u64 {
    let agent = api.fake.state().node(&NodeId::new("n1")).unwrap().description.agent;
    let info = GatewayInfo { peer_port: 4801, http_port: Some(80), https_port: Some(8443), ..GatewayInfo::default() };
    api.fake.apply(Principal::Leader, Command::RegisterGateway { agent, info }).unwrap();
    agent
}

fn add_edge(api: &TestApi) -> u64 {
    let agent = register_edge(api);
    api.fake.apply(Principal::Leader, Command::ApproveEdge { agent, approved: true }).unwrap();
    agent
}

fn routed(id: &str, fields: &[(&str, &str)]) -> Value {
    let mut app = app(id, 1);
    app["labels"] = fields.iter().map(|(name, it)| (format!("EKIDEN_INGRESS_{name}"), json!(it))).collect();
    app
}

async fn get(api: &TestApi, path: &str) -> Value {
    api.call(&format!("GET {path}"), Value::Null).await.json()
}

#[tokio::test]
async fn routes_have_urls_endpoints_and_traffic() {
    let api = api();
    let agent = add_edge(&api);
    api.run(routed("/pay/api", &[("0_HOST", "pay.example.com"), ("0_PATH", "/api"), ("1_TCP", "5000")])).await;
    api.run(routed("/shop/web", &[("0_HOST", "shop.example.com"), ("0_TLS", "off")])).await;
    let (app, route) = (AppId::parse("/pay/api").unwrap(), "pay.example.com/api".to_owned());
    let mut latency = [0; _];
    latency[0] = 120;
    let traffic =
        Traffic { app: app.clone(), route: route.clone(), requests: 120, errors: 30, latency, active: 1, canary: None };
    let (connected, traffic) = ([(agent, Vec::new())].into(), [((app, route), traffic)].into());
    api.fake.set_gateway_activity(GatewayActivity {
        connected,
        traffic,
        window_ms: 60_000,
        ..GatewayActivity::default()
    });

    let all = get(&api, "/v3/routes").await;
    let urls: Vec<&Value> = all["routes"].as_array().unwrap().iter().map(|it| &it["url"]).collect();
    assert_eq!(urls, ["https://pay.example.com:8443/api", "tcp://n1.example:5000", "http://shop.example.com"]);
    let traffic = json!({ "requestRate": 2.0, "errorRate": 0.25, "p50Ms": 0.5, "p99Ms": 0.99, "active": 1 });
    assert_eq!((&all["routes"][0]["traffic"], &all["routes"][0]["endpoints"]), (&traffic, &json!(1)));
    assert_eq!(all["problems"], json!([]));
    for filter in ["/shop", "shop/web"] {
        assert_eq!(get(&api, &format!("/v3/routes?app={filter}")).await["routes"], json!([all["routes"][2]]));
    }
    assert_eq!(api.call("GET /v3/routes?format=nginx", Value::Null).await.status, 400);
    let scoped =
        crate::scoped::Scoped::new(std::sync::Arc::new(api.fake.clone())).within(PathId::parse("/shop").unwrap());
    assert!(scoped.gateway_activity().traffic.is_empty());
}

#[tokio::test]
async fn authentication_that_nobody_could_pass_is_rejected() {
    let api = api();
    let _ = api.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION });
    let rejection = async |line: &str, body: Value| {
        let response = api.call(line, body).await;
        assert!((400..500).contains(&response.status), "{line}: {}", response.json());
        response.json().to_string()
    };
    let with = |option| routed("/web", &[("0_HOST", "a.example"), option]);
    let basic = with(("0_AUTH_BASIC_SECRET", "users"));
    assert!(rejection("POST /v2/apps", with(("0_AUTH_OIDC", "true"))).await.contains("needs an identity provider"));
    assert!(rejection("POST /v2/apps", with(("0_ERROR_PAGE_503", "@a.html"))).await.contains("names a file"));
    assert!(rejection("POST /v2/apps", basic.clone()).await.contains("/users"));
    api.call("PUT /v3/secrets/users", json!({ "value": "hunter2" })).await;
    let why = rejection("POST /v2/apps", basic.clone()).await;
    assert!(why.contains("line 1 is not user:password") && !why.contains("hunter2"), "{why}");

    let protect = json!({ "previewAuth": { "method": "basic", "secret": "users" }, "previewAllow": ["10.0.0.0/8"] });
    assert!(rejection("PATCH /v3/settings", protect.clone()).await.contains("line 1"));
    assert!(rejection("PATCH /v3/settings", json!({ "previewAuth": { "method": "oidc" } })).await.contains("provider"));
    api.call("PUT /v3/secrets/users", json!({ "value": "ada:hunter2" })).await;
    assert_eq!(api.call("PATCH /v3/settings", protect).await.json()["previewAuth"]["secret"], "/users");
    api.run(basic).await;
    assert!(rejection("PUT /v3/secrets/users", json!({ "value": "ada" })).await.contains("line 1"));
    assert!(rejection("PUT /v3/secrets/users", json!({ "value": "ada:abNANd1rDfiNc" })).await.contains("DES hash"));
    assert_eq!(get(&api, "/v3/secrets/users").await["users"][0]["app"], "/web");
}

#[tokio::test]
async fn maintenance_is_listed_and_closes_the_route_in_traefik() {
    let api = api();
    let _ = api.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION });
    api.run(routed("/pay/web", &[("0_HOST", "a.example"), ("0_RATE_LIMIT", "5/m")])).await;
    api.run(routed("/db", &[("0_TCP", "5000")])).await;
    let has_servers = async || get(&api, "/v3/routes?format=traefik").await["http"].to_string().contains("http://n");
    assert!(has_servers().await);
    for (line, body, status) in [
        ("PUT /v3/apps/db/maintenance", json!({}), 422),
        ("PUT /v3/apps/none/maintenance", json!({}), 404),
        ("PUT /v3/apps/pay/web/maintenance", json!({ "allow": ["office"] }), 422),
        ("PUT /v3/apps/pay/web/maintenance", json!({ "allow": ["10.0.0.1"] }), 204),
    ] {
        assert_eq!(api.call(line, body).await.status, status, "{line}");
    }
    assert_eq!(get(&api, "/v3/routes?app=/pay").await["routes"][0]["options"], json!(["maintenance", "limit 5/m"]));
    assert!(!has_servers().await);
    assert_eq!(api.call("DELETE /v3/apps/pay/web/maintenance", Value::Null).await.status, 204);
    assert!(has_servers().await);
}

#[tokio::test]
async fn bad_routes_are_rejected_and_unserved_ones_warn() {
    let api = api();
    let created = api.call("POST /v2/apps", routed("/a", &[("0_HOST", "a.example.com")])).await;
    assert!(created.header("x-ekiden-warnings").contains("no edge gateway"));
    assert!(get(&api, "/v3/apps/a/explain").await["waiting"].to_string().contains("no edge gateway"));
    for line in ["POST /v3/deploy", "POST /v3/plan"] {
        let taken = api.call(line, json!({ "apps": [routed("/b", &[("0_HOST", "A.example.com")])] })).await;
        assert!(taken.json().to_string().contains("app '/a' already uses it"), "{line}: {}", taken.json());
    }
    let malformed = api.call("POST /v2/apps", routed("/b", &[("0_HOST", "https://b")])).await;
    assert_eq!(
        (malformed.status, &malformed.json()["details"][0]["path"]),
        (422, &json!("/labels/EKIDEN_INGRESS_0_HOST"))
    );
    let container =
        json!({ "name": "c", "resources": { "cpus": 0.1, "mem": 32 }, "image": { "kind": "DOCKER", "id": "x" } });
    let pod = json!({ "id": "/p", "containers": [container], "labels": { "EKIDEN_INGRESS_0_HOST": "p" } });
    assert!(api.call("POST /v2/pods", pod).await.json().to_string().contains("has no port"));
}

#[tokio::test]
async fn only_a_stopped_gateway_can_be_removed() {
    let api = api();
    let connected = [(add_edge(&api), vec!["port 81 is in use".to_owned()])].into();
    api.fake.set_gateway_activity(GatewayActivity { connected, ..GatewayActivity::default() });
    let gateway = &get(&api, "/v3/gateways").await["gateways"][0];
    assert_eq!((&gateway["connected"], &gateway["problems"]), (&json!(true), &json!(["port 81 is in use"])));
    assert_eq!(api.call("DELETE /v3/gateways/n1", Value::Null).await.status, 409);
    api.fake.set_gateway_activity(GatewayActivity::default());
    api.run(routed("/a", &[("0_HOST", "a.example.com")])).await;
    assert!(get(&api, "/v3/routes").await["problems"].to_string().contains("no edge gateway is connected"));
    for status in [204, 404] {
        assert_eq!(api.call("DELETE /v3/gateways/n1", Value::Null).await.status, status);
    }
}

#[tokio::test]
async fn traefik_feed_has_rules_and_published_ports() {
    let api = api();
    let fields = [("0_HOST", "*.example.com"), ("0_PATH", "/api"), ("0_STRIP_PATH", "true"), ("1_TCP", "5000")];
    api.run(routed("/a", &fields)).await;
    let state = api.fake.state();
    let instance = state.instances().next().unwrap();
    let address = format!("{}.example:{}", instance.node, instance.ports[0]);
    let feed = get(&api, "/v3/routes?format=traefik&certResolver=le").await;
    let (name, service) = feed["http"]["services"].as_object().unwrap().iter().next().unwrap();
    assert_eq!(service["loadBalancer"]["servers"], json!([{ "url": format!("http://{address}") }]));
    let (plain, secure) = (&feed["http"]["routers"][name], &feed["http"]["routers"][format!("{name}-tls")]);
    assert_eq!(secure["rule"], r"HostRegexp(`^[^.]+\.example\.com$`) && (Path(`/api`) || PathPrefix(`/api/`))");
    assert_eq!(secure["middlewares"], json!([name]));
    assert_eq!(secure["tls"], json!({ "certResolver": "le", "domains": [{ "main": "*.example.com" }] }));
    assert_eq!(plain["middlewares"][0], "ekiden-https");
    assert!(feed["tcp"].to_string().contains(&address) && feed["tcp"].to_string().contains("tcp-5000"));
}

#[tokio::test]
async fn an_edge_counts_only_while_it_is_approved() {
    const HINT: &str = "ekiden route approve-edge n1";
    let api = api();
    register_edge(&api);
    let created = api.call("POST /v2/apps", routed("/a", &[("0_HOST", "a.example.com")])).await;
    assert!(created.header("x-ekiden-warnings").contains(HINT));
    for (method, waits) in [("PUT", false), ("PUT", false), ("DELETE", true), ("DELETE", true)] {
        assert_eq!(api.call(&format!("{method} /v3/gateways/n1/approval"), Value::Null).await.status, 204);
        assert_eq!(get(&api, "/v3/gateways").await["gateways"][0]["awaitsApproval"], waits);
        assert_eq!(get(&api, "/v3/routes").await["routes"][0]["warning"].to_string().contains(HINT), waits);
        assert_eq!(api.fake.state().has_edge(), !waits);
    }
    assert_eq!(api.call("PUT /v3/gateways/unknown/approval", Value::Null).await.status, 404);
}

#[tokio::test]
async fn routes_warn_about_missing_certificates_and_closed_ports() {
    let api = api();
    let fields = [("0_HOST", "a.test"), ("1_HOST", "b.test"), ("1_TLS", "off"), ("2_TCP", "5000"), ("3_TCP", "5001")];
    api.run(routed("/a", &fields)).await;
    assert!(!get(&api, "/v3/routes").await.to_string().contains("warning"), "another proxy may serve them");

    let closed_ports = [(5000, vec![add_edge(&api)])].into();
    api.fake.set_gateway_activity(GatewayActivity { closed_ports, ..GatewayActivity::default() });
    let list = get(&api, "/v3/routes?app=/a").await;
    let warning = |n: usize| list["routes"][n]["warning"].as_str().unwrap_or_default();
    assert!(warning(0).starts_with("it has no certificate") && warning(0).contains("[acme]"), "{list}");
    assert!(warning(2).starts_with("the gateway on n1 cannot listen on port 5000"), "{list}");
    assert_eq!((warning(1), warning(3)), ("", ""));
}

#[tokio::test]
async fn traffic_history_has_rates_and_percentiles_within_the_scope() {
    let api = api();
    api.run(app("/pay/api", 1)).await;
    assert_eq!(get(&api, "/v3/traffic?app=/pay/api").await, json!({ "step": 0, "points": [] }));
    let now = control::ControlPlane::now(&api.fake);
    let (since, mut latency) = (cluster::Timestamp(now.0 - 7_200_000), [0; _]);
    latency[0] = 100;
    let period = |start| control::TrafficPeriod { start, covered_ms: 50_000, requests: 100, errors: 5, latency };
    let periods = vec![period(since), period(now)];
    api.fake.set_traffic_history(control::TrafficHistory { since, step_ms: 600_000, periods });

    let time = wire::time::print(now);
    let point = json!({
        "time": time, "requests": 100, "errors": 5, "requestRate": 2.0, "p50Ms": 0.5, "p95Ms": 0.95, "p99Ms": 0.99,
    });
    let expect = json!({ "recordedSince": wire::time::print(since), "step": 600, "points": [point] });
    assert_eq!(get(&api, "/v3/traffic?app=/pay/api").await, expect);
    assert_eq!(get(&api, "/v3/traffic?app=/pay/api&since=7d").await["points"].as_array().unwrap().len(), 2);
    for (query, status) in [("", 422), ("app=/pay/api&since=soon", 422), ("app=/other", 404)] {
        assert_eq!(api.call(&format!("GET /v3/traffic?{query}"), Value::Null).await.status, status, "{query}");
    }
    let scoped =
        crate::scoped::Scoped::new(std::sync::Arc::new(api.fake.clone())).within(PathId::parse("/shop").unwrap());
    assert_eq!(scoped.traffic_history(&AppId::parse("/pay/api").unwrap(), since, now), None);
}
