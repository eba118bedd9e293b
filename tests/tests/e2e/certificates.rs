//! Routes' certificates from a real ACME CA, from the local CA and from secrets, as clients of the gateways see them.

mod ca;
mod domain;
mod edge_dns;

use crate::harness::app::with;
use crate::harness::cluster::{list, text};
use crate::harness::ekiden::{ekiden, run_cli};
use crate::harness::process::{Process, free_ports, run, stdout_of};
use crate::harness::world::World;
use crate::harness::{Cluster, Dev, Tool, eventually, have, http, seconds, web};
use ca::{Ca, self_signed};
use serde_json::{Value, json};
use std::path::Path;

const TOOLS: &[Tool] = &[Tool::Docker, Tool::Curl, Tool::Pebble, Tool::Knot];

const DAY_S: u64 = 86_400;

/// Adds node `n` with an approved edge gateway on `127.0.0.n`.
fn add_edge<const N: usize>(world: &mut World<N>, ca: &Ca, n: u8) -> Process {
    let socket = world.scratch.path(&format!("gateway-{n}/gateway.sock"));
    world.agent(&format!("agent-{n}"), &format!("edge-{n}"), &format!("gateway_socket = '{}'", socket.display()));
    eventually("the node is approved as an edge", seconds(60), || {
        let output = run_cli(&world.servers[0].cluster, &["route", "approve-edge", &format!("edge-{n}")]);
        if output.code == 0 { Ok(()) } else { Err(output.err) }
    });
    start_gateway(world, ca, n)
}

fn start_gateway<const N: usize>(world: &World<N>, ca: &Ca, n: u8) -> Process {
    let (name, [http, https], [peer, metrics]) = (format!("gateway-{n}"), ca.edge_ports, free_ports());
    let config = format!(
        "data_dir = '{}'\nedge = true\nhttp_listen = '127.0.0.{n}:{http}'\nhttps_listen = '127.0.0.{n}:{https}'\n\
         peer_listen = '127.0.0.1:{peer}'\nmetrics_listen = '127.0.0.1:{metrics}'\nworkers = 1\nnames.enabled = false\n",
        world.scratch.path(&name).display()
    );
    let config = world.scratch.write(&format!("{name}.toml"), config).display().to_string();
    Process::start(&name, &ekiden(), &["gateway", "--config", &config], &world.scratch.path(&format!("{name}.log")))
}

/// Creates an app without instances that has a route for each host.
fn add_routes(cluster: Cluster, id: &str, hosts: &[&str]) {
    let labels: Value =
        hosts.iter().enumerate().map(|(n, it)| (format!("EKIDEN_INGRESS_{n}_HOST"), json!(it))).collect();
    cluster.post("/v2/apps", &with(web(id, 0), json!({ "labels": labels })));
}

/// Waits until the API's entry for a certificate satisfies `is_ready`, and returns it.
#[track_caller]
fn listed(cluster: Cluster, name: &str, is_ready: impl Fn(&Value) -> bool) -> Value {
    eventually(&format!("the certificate for {name} has the expected status"), seconds(120), || {
        let response = http::get(cluster.http, "/v3/certificates").map_err(|it| it.to_string())?.json();
        let found = list(&response["certificates"]).find(|it| it["name"] == name && is_ready(it)).cloned();
        found.ok_or_else(|| response.to_string())
    })
}

/// Waits until a certificate is valid, and returns its serial number.
#[track_caller]
fn issued(cluster: Cluster, name: &str) -> String {
    text(&listed(cluster, name, |it| it["status"] == "valid")["serial"]).to_owned()
}

/// Returns the serial number of the certificate that an edge presents for `host`, if it verifies against `root`.
fn presented(edge: &str, host: &str, root: &Path) -> Result<String, String> {
    let script = "set -o pipefail; openssl s_client -connect \"$0\" -servername \"$1\" -verify_hostname \"$1\" \
                  -CAfile \"$2\" -verify_return_error </dev/null | openssl x509 -noout -serial";
    let output = run("bash", &["-c", script, edge, host, &root.display().to_string()]);
    let serial = String::from_utf8_lossy(&output.stdout).trim().to_lowercase();
    let serial = serial.strip_prefix("serial=").ok_or_else(|| String::from_utf8_lossy(&output.stderr).into_owned())?;
    Ok(serial.trim_start_matches('0').to_owned())
}

#[track_caller]
fn wait_until_served(edge: &str, host: &str, root: &Path, serial: &str) {
    eventually(&format!("{edge} serves certificate {serial} for {host}"), seconds(60), || {
        presented(edge, host, root).and_then(|it| if it == serial { Ok(()) } else { Err(it) })
    });
}

#[track_caller]
fn cli(cluster: Cluster, line: &str, code: i32) -> String {
    let output = run_cli(&cluster, &line.split(' ').collect::<Vec<_>>());
    assert_eq!(output.code, code, "{line}: {output:?}");
    output.out + &output.err
}

#[test]
fn http_and_dns_hook_orders_survive_a_leader_change_and_a_failure_keeps_the_certificate() {
    if !have(TOOLS) {
        return;
    }
    let mut ca = Ca::start(90 * DAY_S);
    let mut world = World::<3>::set_up([127, 0, 0, 1].into(), &ca.settings("http-01", &ca.hook()));
    let gateways = [1, 2].map(|n| add_edge(&mut world, &ca, n));
    let edges = [1, 2].map(|n| format!("127.0.0.{n}:{}", ca.edge_ports[1]));
    world.wait_for_nodes(2);
    eventually("both edges are connected", seconds(60), || {
        let listed = world.servers[0].cluster.get("/v3/gateways");
        if list(&listed["gateways"]).filter(|it| it["connected"] == true).count() == 2 { Ok(()) } else { Err(listed) }
    });

    // Both orders stall before their validation: one in the hook, and one on the paused edge that the CA will ask.
    let hold = ca.scratch.write("hold", "");
    add_routes(world.servers[0].cluster, "/all", &["*.apps.ekiden.test"]);
    eventually("the hook runs", seconds(60), || if hold.exists() { Err("it has not started") } else { Ok(()) });
    let leader = world.leader();
    let cluster = world.servers[(leader + 1) % 3].cluster;
    gateways[1].signal("STOP");
    add_routes(cluster, "/web", &["two.ekiden.test"]);
    listed(cluster, "two.ekiden.test", |it| it["renewing"] == true);
    world.servers[leader].process.kill_hard();
    gateways[1].signal("CONT");
    for (name, host) in [("two.ekiden.test", "two.ekiden.test"), ("*.apps.ekiden.test", "a.apps.ekiden.test")] {
        let serial = issued(cluster, name);
        for edge in &edges {
            wait_until_served(edge, host, &ca.root(), &serial);
        }
    }
    assert_eq!((ca.count("Added order"), ca.count("Issued certificate")), (2, 2), "the new leader resumes both orders");
    assert_eq!(ca.count("POST /sign-me-up"), 1, "all leaders share one account");
    assert!(!ca.zone().contains("TXT"), "{}", ca.zone());

    add_routes(cluster, "/typo", &["missing.two.ekiden.test"]);
    listed(cluster, "missing.two.ekiden.test", |it| it["status"] == "failing");
    for (line, code) in [("explain /typo", 0), ("cert list", 0), ("cluster doctor", 1)] {
        let output = cli(cluster, line, code);
        assert!(output.contains("the CA reported") && output.contains("resolves to the edge nodes"), "{output}");
    }

    let first = issued(cluster, "two.ekiden.test");
    assert!(cli(cluster, "cert renew two.ekiden.test", 0).contains("renewed; expires in 89d"));
    let second = issued(cluster, "two.ekiden.test");
    assert_ne!(first, second);
    wait_until_served(&edges[0], "two.ekiden.test", &ca.root(), &second);

    ca.pebble.kill_hard();
    assert!(cli(cluster, "cert renew two.ekiden.test", 3).contains("cannot reach the CA"));
    assert_eq!(presented(&edges[0], "two.ekiden.test", &ca.root()), Ok(second));
}

#[test]
fn tls_alpn_and_rfc2136_certificates_renew_on_their_own() {
    if !have(TOOLS) {
        return;
    }
    let ca = Ca::start(10);
    let mut world = World::<1>::set_up([127, 0, 0, 1].into(), &ca.settings("tls-alpn-01", &ca.dynamic_updates()));
    let _gateway = add_edge(&mut world, &ca, 1);
    world.wait_for_nodes(1);
    let (cluster, edge) = (world.servers[0].cluster, format!("127.0.0.1:{}", ca.edge_ports[1]));
    add_routes(cluster, "/web", &["one.ekiden.test", "*.apps.ekiden.test", "a.apps.ekiden.test"]);
    let hosts = ["one.ekiden.test", "a.apps.ekiden.test"];
    let first =
        hosts.map(|host| eventually("a certificate is served", seconds(120), || presented(&edge, host, &ca.root())));
    for (host, first) in hosts.into_iter().zip(first) {
        eventually("a renewed certificate is served", seconds(120), || {
            presented(&edge, host, &ca.root()).and_then(|it| if it == first { Err(it) } else { Ok(()) })
        });
    }
    assert_eq!(
        listed(cluster, "*.apps.ekiden.test", |_| true)["hosts"],
        json!(["*.apps.ekiden.test", "a.apps.ekiden.test"])
    );
    assert_eq!(ca.count("Attempting to validate w/ HTTP"), 0);
}

#[test]
fn certificate_is_encrypted_and_survives_a_rekey_and_a_restore() {
    if !have(TOOLS) {
        return;
    }
    let ca = Ca::start(90 * DAY_S);
    let mut world = World::<1>::set_up([127, 0, 0, 1].into(), "");
    let config = world.scratch.path("member-1.toml");
    // Before the list of servers, which a restore removes from the file.
    let settings = ca.settings("dns-01", &ca.dynamic_updates()) + "\n[[members]]";
    let text = std::fs::read_to_string(&config).expect("read the config").replacen("[[members]]", &settings, 1);
    let mut gateway = add_edge(&mut world, &ca, 1);
    world.wait_for_nodes(1);
    let (cluster, edge) = (world.servers[0].cluster, format!("127.0.0.1:{}", ca.edge_ports[1]));
    add_routes(cluster, "/web", &["one.ekiden.test"]);
    assert!(cli(cluster, "explain /web", 0).contains("automatic certificates are not enabled"));
    std::fs::write(&config, text).expect("write the config");
    world.upgrade_server(0, true);
    let serial = issued(cluster, "one.ekiden.test");
    assert!(!ca.zone().contains("TXT"), "{}", ca.zone());

    let [data, snapshot] = ["member-1", "backup"].map(|it| world.scratch.path(it).display().to_string());
    stdout_of(ekiden(), &["server", "rekey", "--data-dir", &data]);
    cli(cluster, &format!("cluster snapshot save {snapshot}"), 0);
    let found = |what| run("grep", &["-rlE", "--exclude-dir=identity", what, &data]).status.success();
    assert!(found("BEGIN CERTIFICATE") && !found("PRIVATE KEY|key_pkcs8"));
    gateway.kill_hard();
    std::fs::remove_dir_all(world.scratch.path("gateway-1")).expect("remove the edge's copy");
    world.restore(Path::new(&snapshot));
    let _gateway = start_gateway(&world, &ca, 1);
    wait_until_served(&edge, "one.ekiden.test", &ca.root(), &serial);
    cli(cluster, "cert renew one.ekiden.test", 0);
    assert_eq!((ca.count("Added order"), ca.count("POST /sign-me-up")), (2, 1));
}

#[test]
fn dev_signs_localhost_and_serves_a_secret_until_its_next_good_value() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let [plain, edge] = free_ports().map(|port| format!("127.0.0.1:{port}"));
    let dev = Dev::start(&["--gateway-listen", &plain, "--gateway-tls-listen", &edge]);
    let cluster = dev.cluster();
    add_routes(cluster, "/web", &["web.localhost", "web.ekiden.test"]);
    let serial = issued(cluster, "web.localhost");
    wait_until_served(&edge, "web.localhost", &dev.scratch.path("data/local-ca/ca.pem"), &serial);
    assert!(cli(cluster, "cert list", 0).contains("the local CA signs only names under .localhost"));

    let set = |file: &str, host: &str| {
        let (certificate, key) = (dev.scratch.path(file), dev.scratch.path("key"));
        self_signed(&format!("DNS:{host}"), &certificate, &key);
        let pem = [&key, &certificate].map(|it| std::fs::read_to_string(it).expect("read a PEM file")).concat();
        assert!(cluster.send("PUT", "/v3/secrets/tls", &json!({ "value": pem })).status < 300);
        certificate
    };
    let first = set("first", "own.ekiden.test");
    let labels = json!({ "EKIDEN_INGRESS_0_HOST": "own.ekiden.test", "EKIDEN_INGRESS_0_TLS_SECRET": "/tls" });
    cluster.post("/v2/apps", &with(web("/own", 0), json!({ "labels": labels })));
    let serial = issued(cluster, "own.ekiden.test");
    wait_until_served(&edge, "own.ekiden.test", &first, &serial);

    set("wrong", "other.ekiden.test");
    let failing = listed(cluster, "own.ekiden.test", |it| it["status"] == "failing");
    assert!(text(&failing["message"]).contains("is for other.ekiden.test, not for own.ekiden.test"), "{failing}");
    assert_eq!(presented(&edge, "own.ekiden.test", &first), Ok(serial));
    let second = set("second", "own.ekiden.test");
    eventually("the new value is served", seconds(60), || presented(&edge, "own.ekiden.test", &second));
    issued(cluster, "own.ekiden.test");
}
