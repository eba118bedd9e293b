//! The settings for the edges' DNS records.

use super::domain::Admin;
use serde_json::{Value, json};

#[tokio::test]
async fn a_bad_change_changes_nothing_and_shows_no_secret() {
    let admin = Admin::new().await;
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let server = closed.local_addr().unwrap().to_string();
    let updates = |field: &str, value: Value| {
        let mut change = json!({
            "provider": "rfc2136", "server": server, "tsigKey": "k", "secret": "aHVzaA==", "names": ["example.net"],
        });
        change[field] = value;
        change
    };
    for (change, reason) in [
        (updates("tsigKey", json!("k")), "cannot look up example.net on the DNS server 127.0.0.1"),
        (updates("secret", json!("aHVzaA!")), "secret is invalid"),
        (updates("secret", json!("key { aHVzaA== }")), "one word"),
        (updates("tsigAlgorithm", json!("hmac-md5")), "algorithm is invalid"),
        (updates("server", json!("dns://ns")), "HOST:PORT"),
        (updates("names", json!([])), "--domain"),
        (updates("names", json!(["*"])), "full name"),
        (updates("provider", json!("cloudflare")), "only to the provider rfc2136"),
        (json!({ "provider": "hook", "names": ["example.net"] }), "[acme.dns]"),
        (json!({ "addresses": { "n1": ["a.example"] } }), "IP addresses"),
        (json!({ "addresses": { "n9": ["192.0.2.1"] } }), "does not exist"),
    ] {
        let response = admin.set(json!({ "edgeDns": change, "exec": true })).await;
        assert!(response.status == 422 && response.text.contains(reason), "{} {}", response.status, response.text);
        assert!(!response.text.contains("aHVzaA"), "{}", response.text);
        assert!(cluster::is_default(admin.world.fake.state().node_defaults()));
    }
}
