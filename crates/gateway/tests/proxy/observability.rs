//! Metrics, traffic reports and access logs.

use crate::app::App;
use crate::client::{Client, get};
use crate::cluster::{Cluster, EDGE, FAR, id};
use crate::eventually;
use gateway::proxy::{AccessLog, Proxy, ProxyConfig};
use serde_json::Value;
use std::path::Path;

async fn first_entry(path: &Path) -> Value {
    eventually(async || std::fs::read_to_string(path).is_ok_and(|it| it.ends_with('\n'))).await;
    serde_json::from_str(std::fs::read_to_string(path).unwrap().lines().next().unwrap()).unwrap()
}

#[tokio::test]
async fn only_the_first_gateway_counts_and_metrics_go_with_their_route() {
    let mut cluster = Cluster::start();
    cluster.web("a", FAR, App::start("app").await.address);
    let mut client = Client::http1(cluster.http).await;
    client.get("a.test/").await;
    // The counts survive a change to the app.
    cluster.run("a", FAR, App::start("app").await.address);
    for target in ["a.test/", "a.test/crash/app", "unknown.test/"] {
        client.get(target).await;
    }
    let edge = &cluster.nodes[EDGE];
    let series = |status, version| {
        format!(r#"requests_total{{app="/a",route="a.test/",status="{status}",version="{version}"}}"#)
    };
    assert_eq!(edge.metric(&series("2xx", "1970-01-01T00:00:00.000Z")), Some(2));
    assert_eq!(edge.metric(&series("5xx", "")), Some(1));
    assert_eq!(edge.metric(r#"request_duration_seconds_count{app="/a",route="a.test/",version=""}"#), Some(1));
    assert_eq!(edge.metric(r#"connections{kind="public"}"#), Some(1));
    assert!(!edge.metrics().contains("unknown.test"));
    let traffic: Vec<_> =
        edge.proxy.take_traffic().into_iter().map(|it| (it.app, it.route, it.requests, it.errors)).collect();
    assert_eq!(traffic, [(id("a"), "a.test/".to_owned(), 3, 1)]);
    assert_eq!(cluster.nodes[FAR].proxy.take_traffic(), []);

    cluster.service("a").routes.clear();
    cluster.publish();
    assert!(!cluster.nodes[EDGE].metrics().contains("a.test"));
}

#[tokio::test]
async fn access_logs_omit_queries_and_follow_a_rotation() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("access.log");
    let mut cluster = Cluster::with(|it| it.access_log = AccessLog::File(path.clone()));
    let instance = cluster.web("a", FAR, App::start("app").await.address);
    let answer = get(cluster.http, "a.test/path?token=secret").await;
    let entry = first_entry(&path).await;
    let fields = ["client", "method", "host", "path", "app", "route", "instance", "request_id"].map(|it| &entry[it]);
    let request_id = answer.headers["x-request-id"].to_str().unwrap();
    assert_eq!(fields, ["127.0.0.1", "GET", "a.test", "/path", "/a", "a.test/", &instance.to_string(), request_id]);
    assert_eq!([&entry["status"], &entry["bytes"]], [200, answer.body.len()]);
    assert!(!entry.to_string().contains("secret"));

    std::fs::remove_file(&path).unwrap();
    get(cluster.http, "unknown.test/").await;
    assert_eq!(first_entry(&path).await["error"], "no app has a route for this host and path");
}

#[test]
fn an_unusable_access_log_fails_the_start() {
    let directory = tempfile::tempdir().unwrap();
    let config =
        ProxyConfig { access_log: AccessLog::File(directory.path().join("missing/log")), ..ProxyConfig::default() };
    let error = Proxy::start(config, &prometheus::Registry::new()).unwrap_err();
    assert!(error.to_string().starts_with("cannot open the access log"), "{error}");
}
