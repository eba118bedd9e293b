//! The ports that a deploy publishes for Consul.

use super::cli_versions::{deploy, expand, send};
use crate::testing::FakeControlPlane;
use crate::tests::harness::TestApi;
use crate::{Config, ConsulUse};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Command, Principal};
use serde_json::{Value, json};

async fn world(consul: ConsulUse) -> TestApi {
    let world = TestApi::with(FakeControlPlane::new(), Config { consul, ..Config::default() });
    world.fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    assert_eq!(world.call("PUT /v3/policies/closed", json!({ "isolated": true })).await.status, 200);
    world
}

fn file(project: &str, keys: &str) -> Vec<Value> {
    let web = format!("image: web, instances: 0, ports: {{ http: 8000, admin: 9000 }}, {keys}");
    expand(&format!("version: 2\nproject: {project}\napps: {{ web: {{ {web} }} }}"))
}

/// Returns whether each of the app's ports is published.
async fn published(world: &TestApi, app: &str) -> Vec<bool> {
    let app = world.call(&format!("GET /v2/apps{app}"), Value::Null).await.json();
    let ports = app["app"]["container"]["portMappings"].as_array().unwrap();
    ports.iter().map(|port| port["labels"]["EKIDEN_PUBLISH"] != "false").collect()
}

#[tokio::test]
async fn first_port_is_published_unless_that_opens_the_app_or_it_opts_out() {
    use ConsulUse::{PublishedPorts, PublishesPorts};
    for (consul, project, keys, is_published, reason) in [
        (PublishesPorts, "shop", "ingress: shop.example", true, None),
        (PublishesPorts, "closedown", "", true, None),
        (PublishesPorts, "closed/shop", "", false, Some("its isolation")),
        (PublishesPorts, "shop", "ingress: { host: shop.example, allow: [192.0.2.1] }", false, Some("its route")),
        (PublishesPorts, "shop", "volumes: { data: { path: /data, size: 1GiB } }", false, Some("its data")),
        (PublishesPorts, "shop", "labels: { consul: 'false' }", false, None),
        (PublishesPorts, "shop", "runtimeEnv: marathon", false, None),
        (PublishedPorts, "shop", "", false, Some("publishes no port")),
        (ConsulUse::None, "shop", "", false, None),
    ] {
        let world = world(consul).await;
        let response = send(&world, json!({ "apps": file(project, keys) })).await.json();
        let warnings = response["warnings"].to_string();
        assert_eq!(published(&world, &format!("/{project}/web")).await, [is_published, false], "{keys}: {response}");
        assert_eq!(warnings.contains("Consul"), reason.is_some(), "{keys}: {warnings}");
        assert!(warnings.contains(reason.unwrap_or_default()), "{keys}: {warnings}");
    }
}

#[tokio::test]
async fn repeated_deploy_changes_nothing_and_a_new_guard_closes_the_port() {
    let world = world(ConsulUse::PublishesPorts).await;
    deploy(&world, &file("shop", "")).await;
    assert_eq!(send(&world, json!({ "apps": file("shop", "") })).await.json()["unchanged"], json!(["/shop/web"]));
    deploy(&world, &file("shop", "ingress: { host: shop.example, allow: [192.0.2.1] }")).await;
    assert_eq!(published(&world, "/shop/web").await, [false, false]);
}

#[tokio::test]
async fn backing_service_stays_private() {
    let world = world(ConsulUse::PublishesPorts).await;
    let response = send(&world, json!({ "apps": file("shop", "use: { cache: memcached }") })).await.json();
    assert_eq!(published(&world, "/shop/cache").await, [false], "{response}");
    assert!(!response["warnings"].to_string().contains("Consul"), "{response}");
}
