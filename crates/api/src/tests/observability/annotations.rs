//! Grafana annotations for deployments.

use crate::Config;
use crate::testing::FakeControlPlane;
use crate::tests::harness::{TestApi, app};
use background::TaskResults;
use background::annotations::Grafana;
use serde_json::Value;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

#[tokio::test]
async fn posts_annotation_for_finished_deployment() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let grafana = Some(Grafana { url, token: Some("secret".to_owned()), ca: None });
    let config = background::Config { grafana, ..background::Config::default() };
    let fake = FakeControlPlane::new();
    fake.add_node("n1", 4, 4096);
    let world = TestApi::with(fake.clone(), Config::default());
    let _tasks = background::start(fake.clone(), config, &TaskResults::default());
    // Let the task subscribe first: it sees only later events.
    tokio::task::yield_now().await;
    tokio::time::sleep(Duration::from_millis(50)).await;
    world.run(app("/pay/api", 1)).await;
    let (mut stream, _) = tokio::time::timeout(Duration::from_secs(5), listener.accept()).await.unwrap().unwrap();
    let mut request = String::new();
    while !request.ends_with('}') {
        let mut chunk = [0; 4096];
        let n = stream.read(&mut chunk).await.unwrap();
        request.push_str(std::str::from_utf8(&chunk[..n]).unwrap());
    }
    stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}").await.unwrap();
    let (head, body) = request.split_once("\r\n\r\n").unwrap();
    assert!(
        head.starts_with("POST /api/annotations HTTP/1.1") && head.contains("authorization: Bearer secret"),
        "{head}"
    );
    let mark: Value = serde_json::from_str(body).unwrap();
    assert_eq!(mark["tags"], serde_json::json!(["ekiden", "succeeded", "/pay/api"]));
    assert!(mark["time"].as_u64() < mark["timeEnd"].as_u64(), "{mark}");
    assert!(mark["text"].as_str().unwrap().starts_with("create /pay/api: succeeded, by "), "{mark}");
}
