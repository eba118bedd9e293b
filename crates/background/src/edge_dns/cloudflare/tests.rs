//! Tests against a mock of Cloudflare's API that has one zone.

use super::*;
use crate::edge_dns::provider::Provider;
use axum::Router;
use cluster::edge_dns::Targets;
use http::{HeaderMap, StatusCode, Uri};
use std::sync::{Arc, Mutex};

const NAME: &str = "*.apps.example.net";
const RECORDS: &str = "/zones/z1/dns_records";

#[derive(Default)]
struct Mock {
    records: Vec<Value>,
    is_full: bool,
}

impl Mock {
    fn respond(&mut self, method: &Method, uri: &Uri, headers: &HeaderMap, body: &str) -> (StatusCode, Value) {
        let ok = |result| (StatusCode::OK, json!({ "success": true, "errors": [], "result": result }));
        let error = |status, message| (status, json!({ "success": false, "errors": [{ "message": message }] }));
        match (method.as_str(), uri.path()) {
            _ if headers["authorization"] != "Bearer good" => error(StatusCode::FORBIDDEN, "Invalid access token"),
            ("GET", "/zones") if uri.query() == Some("name=example.net") => ok(json!([{ "id": "z1" }])),
            ("GET", "/zones") => ok(json!([])),
            // It ignores the filter, which must not expose the records of other names to changes.
            ("GET", RECORDS) => ok(json!(self.records)),
            ("POST", RECORDS) if self.is_full => error(StatusCode::BAD_REQUEST, "Record quota exceeded."),
            ("POST", RECORDS) => {
                let mut record: Value = serde_json::from_str(body).unwrap();
                record["id"] = json!("new");
                self.records.push(record.clone());
                ok(record)
            }
            ("DELETE", path) => {
                let id = path.strip_prefix(RECORDS).unwrap().trim_start_matches('/');
                self.records.retain(|record| record["id"] != id);
                ok(json!({ "id": id }))
            }
            other => panic!("{other:?}"),
        }
    }
}

fn record(id: &str, kind: &str, name: &str, content: &str) -> Value {
    json!({ "id": id, "type": kind, "name": name, "content": content, "ttl": 1, "proxied": true })
}

async fn start(token: &str, records: Vec<Value>) -> (Provider, Arc<Mutex<Mock>>) {
    let mock = Arc::new(Mutex::new(Mock { records, ..Mock::default() }));
    let shared = Arc::clone(&mock);
    let router = Router::new().fallback(move |method: Method, uri: Uri, headers: HeaderMap, body: String| {
        let (status, body) = shared.lock().unwrap().respond(&method, &uri, &headers, &body);
        std::future::ready((status, body.to_string()))
    });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let api = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async { axum::serve(listener, router).await });
    (Provider::Cloudflare(Box::new(Cloudflare::new(&api, token, Proxies::from_vars(|_| None)).unwrap())), mock)
}

/// The edges 192.0.2.1 and 192.0.2.2 are up, and 192.0.2.3 is down.
fn targets() -> Targets {
    let mut targets = Targets::default();
    targets.up.extend([1, 2].map(|n| IpAddr::from([192, 0, 2, n])));
    targets.down.insert([192, 0, 2, 3].into());
    targets
}

#[tokio::test]
async fn changes_only_the_edges_records_of_the_name() {
    let kept = vec![
        record("up", "A", NAME, "192.0.2.1"),
        record("foreign", "A", NAME, "192.0.2.99"),
        record("text", "TXT", NAME, "192.0.2.3"),
        record("other-name", "A", "mail.example.net", "192.0.2.3"),
    ];
    let (provider, mock) = start("good", [kept.clone(), vec![record("down", "A", NAME, "192.0.2.3")]].concat()).await;
    let expected = [kept, vec![record("new", "A", NAME, "192.0.2.2")]].concat();
    for _ in 0..2 {
        provider.update(NAME, &targets()).await.unwrap();
        assert_eq!(mock.lock().unwrap().records, expected);
    }
}

#[tokio::test]
async fn removes_nothing_after_an_addition_has_failed() {
    let (provider, mock) = start("good", vec![record("down", "A", NAME, "192.0.2.3")]).await;
    mock.lock().unwrap().is_full = true;
    let failure = provider.update(NAME, &targets()).await.unwrap_err();
    assert_eq!(failure.to_string(), "Cloudflare responded with 400 Bad Request: Record quota exceeded.");
    assert_eq!(mock.lock().unwrap().records.len(), 1);
}

#[tokio::test]
async fn test_finds_a_wrong_token_a_missing_zone_and_an_alias() {
    let failure = start("bad", Vec::new()).await.0.test(NAME).await.unwrap_err();
    assert!(matches!(failure, Failure::Cloudflare { status: StatusCode::FORBIDDEN, .. }), "{failure}");
    let (provider, _) = start("good", vec![record("alias", "CNAME", NAME, "example.org")]).await;
    assert_eq!(provider.test("example.org").await, Err(Failure::NoZone { name: "example.org".to_owned() }));
    assert_eq!(provider.test(NAME).await, Err(Failure::Alias { name: NAME.to_owned() }));
    assert_eq!(provider.test("example.net").await, Ok(()));
}
