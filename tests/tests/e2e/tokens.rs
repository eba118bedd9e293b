//! Token authentication through any server, with Marathon clients, and revocation.

use crate::harness::cluster::{Cluster, text};
use crate::harness::ekiden::run_cli;
use crate::harness::http::{self, HttpResponse};
use crate::harness::process::{Process, free_ports, run};
use crate::harness::world::World;
use crate::harness::{Tool, eventually, have, seconds, web};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;

/// Sends a request with a bearer token.
fn request_as(cluster: Cluster, token: &str, line: &str, body: &Value) -> HttpResponse {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    let bearer = format!("Bearer {token}");
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
    http::exchange(cluster.http, &http::request(method, path, &headers, &body)).expect("a response")
}

#[test]
fn token_grants_its_scope_on_any_server_until_revoked() {
    if !have(&[Tool::Docker, Tool::Python, Tool::Prometheus]) {
        return;
    }
    let mut world = World::<3>::start();
    world.agent("node-1", "node-1", "");
    world.wait_for_nodes(1);
    let leader = world.leader();
    let members = world.servers.each_ref().map(|it| it.cluster);
    let follower = members[(leader + 1) % 3];
    follower.post("/v2/apps", &web("/other/web", 1));
    follower.settled("/other/web", 1);

    let root = text(&follower.post("/v3/tokens", &json!({ "name": "root", "role": "admin" }))["token"]).to_owned();
    for member in members {
        eventually("requests without a token are rejected", seconds(5), || {
            let response = http::get(member.http, "/v2/apps").map_err(|it| it.to_string())?;
            if response.status == 401 { Ok(()) } else { Err(response.to_string()) }
        });
    }
    // A new token works on every server immediately.
    let make = |name: &str, role: &str, scope: &str| {
        let requested = json!({ "name": name, "role": role, "scope": scope });
        text(&request_as(members[leader], &root, "POST /v3/tokens", &requested).ok_json()["token"]).to_owned()
    };
    let ci = make("ci", "deployer", "/pay");
    assert_eq!(request_as(follower, &ci, "GET /v2/apps", &Value::Null).ok_json(), json!({ "apps": [] }));

    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/e2e/marathon_user.py");
    let url = format!("http://{}", follower.http);
    let output = run(Tool::Python.path(), &[&script.display().to_string(), &url, &ci, "ekiden-demo:1"]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    prometheus_scrapes(&world, &members, &make("prometheus", "viewer", "/"));

    let file = world.scratch.write("token", ci.clone()).display().to_string();
    let said = run_cli(&follower, &["whoami", "--token-file", &file]);
    assert_eq!((said.code, said.out.as_str()), (0, "ci, deployer of /pay\n"), "{}", said.err);
    let said = run_cli(&follower, &["app", "restart", "/other/web", "--token-file", &file]);
    assert_eq!(said.code, 66, "an app outside the scope is not found: {}", said.err);
    assert_eq!(run_cli(&follower, &["app", "list"]).code, 77);

    assert_eq!(request_as(follower, &root, "DELETE /v3/tokens/ci", &Value::Null).status, 204);
    for member in members {
        eventually("the token is revoked", seconds(5), || {
            let response = request_as(member, &ci, "GET /v2/apps", &Value::Null);
            if response.status == 401 { Ok(()) } else { Err(response.to_string()) }
        });
    }
    let left = request_as(follower, &root, "GET /v2/apps", &Value::Null).ok_json();
    assert_eq!(left["apps"].as_array().map(Vec::len), Some(1), "{left}");
}

/// Asserts that Prometheus scrapes every server with a token from a file.
fn prometheus_scrapes(world: &World<3>, members: &[Cluster; 3], token: &str) {
    let file = world.scratch.write("metrics-token", token);
    let targets: Vec<_> = members.iter().map(|it| format!("'{}'", it.http)).collect();
    let config = format!(
        "scrape_configs:\n- job_name: ekiden\n  scrape_interval: 1s\n  metrics_path: /metrics/prometheus\n  \
         bearer_token_file: {}\n  static_configs:\n  - targets: [{}]\n",
        file.display(),
        targets.join(", ")
    );
    prometheus_reaches(world, &config, 3);
}

/// Runs Prometheus with this configuration until that many targets are up.
pub(crate) fn prometheus_reaches(world: &World<3>, config: &str, n_targets: usize) {
    let (config, n_targets) = (world.scratch.write("prometheus.yml", config), n_targets.to_string());
    let [port] = free_ports();
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    let args = [
        format!("--config.file={}", config.display()),
        format!("--web.listen-address={address}"),
        format!("--storage.tsdb.path={}", world.scratch.path("series").display()),
    ];
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let log = world.scratch.path("prometheus.log");
    let mut prometheus = Process::start("prometheus", &Tool::Prometheus.path(), &args, &log);
    eventually("Prometheus scrapes every target", seconds(30), || {
        prometheus.check();
        let response = http::get(address, "/api/v1/query?query=sum(up)").map_err(|it| it.to_string())?.json();
        if response["data"]["result"][0]["value"][1] == n_targets { Ok(()) } else { Err(response.to_string()) }
    });
    prometheus.kill_hard();
}
