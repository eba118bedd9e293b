//! Listing and renewing certificates.

use super::harness::{TestApi, app};
use cluster::gateway::{CertificateChange, Issuers};
use cluster::state::format_version::GATEWAYS;
use cluster::{Command, PathId, Principal, Role, TokenOptions};
use serde_json::{Value, json};

/// Returns a cluster in which `/shop`'s wildcard covers one of `/pay`'s hosts.
async fn api() -> TestApi {
    let api = TestApi::new();
    let _ = api.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: GATEWAYS.since() });
    let issuers = Issuers { acme: Some("https://ca.test".to_owned()), dns: true, local: None };
    let change = Box::new(CertificateChange::Issuers(issuers));
    api.fake.apply(Principal::Leader, Command::ChangeCertificates { change }).unwrap();
    for (id, hosts) in
        [("/pay/api", ["pay.test", "pay.example.com"]), ("/shop/web", ["*.example.com", "shop.localhost"])]
    {
        let mut app = app(id, 1);
        app["labels"] = json!({ "EKIDEN_INGRESS_0_HOST": hosts[0], "EKIDEN_INGRESS_1_HOST": hosts[1] });
        api.run(app).await;
    }
    api
}

#[tokio::test]
async fn scoped_token_sees_and_renews_only_its_own() {
    let api = api().await;
    for (name, role, scope) in [("root", Role::Admin, "/"), ("pay", Role::Deployer, "/pay")] {
        let (sum, scope) = (control::truncated_sha256(name), PathId::parse(scope).unwrap());
        let options = TokenOptions {
            sum,
            name: name.to_owned(),
            role,
            scope,
            for_ms: None,
            replaces: false,
            is_oidc_session: false,
        };
        api.fake.apply(Principal::Leader, Command::AddToken { options }).unwrap();
    }
    let headers = [("authorization", "Bearer pay"), ("content-type", "application/json")];
    let listed = api.send("GET /v3/certificates", &headers, "").await;
    let wildcard = &listed.json()["certificates"][0];
    assert_eq!((&wildcard["name"], &wildcard["hosts"]), (&json!("*.example.com"), &json!(["pay.example.com"])));
    assert!(!listed.text.contains("shop") && !listed.text.contains("shop.localhost"), "{}", listed.text);
    assert_eq!(api.send("GET /v3/certificates?app=/shop", &headers, "").await.json(), json!({ "certificates": [] }));
    for (host, status) in
        [("PAY.test.", 202), ("pay.example.com", 403), ("shop.localhost", 404), ("https://pay.test", 422)]
    {
        let response = api.send("POST /v3/certificates/renew", &headers, json!({ "host": host }).to_string()).await;
        assert_eq!(response.status, status, "{host}: {}", response.text);
    }
    assert!(api.fake.state().certificates().records.keys().eq(["pay.test"]));
}

#[tokio::test]
async fn explain_and_renew_say_why_there_is_no_certificate() {
    let api = api().await;
    let explained = api.call("GET /v3/apps/shop/web/explain", Value::Null).await.json();
    let message = |n: usize| explained["certificates"][n]["message"].as_str().unwrap();
    assert!(message(0).contains("no edge gateway") && message(1).contains("needs a public DNS name"), "{explained}");
    let refused = api.call("POST /v3/certificates/renew", json!({ "host": "shop.localhost" })).await;
    assert!(refused.status == 422 && refused.text.contains("needs a public DNS name"), "{}", refused.text);
}
