//! The cluster's domain: the API behind the edges with a certificate from the CA.

use super::ca::{Ca, self_signed};
use super::{DAY_S, TOOLS, presented, start_gateway};
use crate::harness::ekiden::ekiden;
use crate::harness::process::{Process, run};
use crate::harness::world::World;
use crate::harness::{Tool, eventually, have, seconds};
use serde_json::Value;
use std::process::Command;

const HOST: &str = "ekiden.ekiden.test";

/// Servers whose API has its own certificate, which the CLI pins, and edges on `127.0.0.1` and the addresses after it.
pub(super) struct Site<const N: usize> {
    pub(super) gateways: Vec<Process>,
    pub(super) world: World<N>,
    pub(super) ca: Ca,
    token: Option<String>,
}

impl<const N: usize> Site<N> {
    /// `acme` returns the servers' `[acme]` section.
    pub(super) fn start(n_edges: u8, acme: impl Fn(&Ca) -> String) -> Self {
        let ca = Ca::start(90 * DAY_S);
        let [certificate, key] = ["api.pem", "api.key"].map(|name| ca.scratch.path(name));
        self_signed("IP:127.0.0.1", &certificate, &key);
        let tls = format!("[tls]\ncertificate = '{}'\nkey = '{}'\n", certificate.display(), key.display());
        let world = World::set_up([127, 0, 0, 1].into(), &(tls + &acme(&ca)));
        let mut site = Self { gateways: Vec::new(), world, ca, token: None };
        for n in 1..=n_edges {
            let socket = site.world.scratch.path(&format!("gateway-{n}/gateway.sock"));
            let settings = format!("gateway_socket = '{}'\nattributes.public_ip = '127.0.0.{n}'", socket.display());
            site.world.agent(&format!("agent-{n}"), &format!("edge-{n}"), &settings);
            site.cli(&format!("route approve-edge edge-{n}"));
            site.gateways.push(start_gateway(&site.world, &site.ca, n));
        }
        site.token = Some(site.cli("auth token create admin --role admin").trim().to_owned());
        site
    }

    /// Runs a command until it succeeds, and returns its output.
    #[track_caller]
    pub(super) fn cli(&self, line: &str) -> String {
        eventually(line, seconds(60), || self.try_cli(line))
    }

    /// Returns a command's output, or its error.
    pub(super) fn try_cli(&self, line: &str) -> Result<String, String> {
        let urls: Vec<String> =
            self.world.servers.iter().map(|server| format!("https://{}", server.cluster.http)).collect();
        let output = Command::new(ekiden())
            .args(line.split(' '))
            .env("EKIDEN_URL", urls.join(","))
            .env("EKIDEN_CA_FILE", self.ca.scratch.path("api.pem"))
            .envs(self.token.iter().map(|token| ("EKIDEN_TOKEN", token)))
            .output()
            .expect("start ekiden");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    /// Requests a path of the API through the first edge, trusting only the CA.
    fn through_edge(&self, path: &str) -> Result<Value, String> {
        let (port, root) = (self.ca.edge_ports[1], self.ca.root().display().to_string());
        let (place, url) = (format!("{HOST}:{port}:127.0.0.1"), format!("https://{HOST}:{port}{path}"));
        let cookie = format!("Cookie: __Host-ekiden-token={}", self.token.as_deref().unwrap_or_default());
        let args = ["-fsS", "-m", "10", "--noproxy", "*", "--cacert", &root, "--resolve", &place, "-H", &cookie, &url];
        let output = run(Tool::Curl.path(), &args);
        serde_json::from_slice(&output.stdout).map_err(|_| String::from_utf8_lossy(&output.stderr).into_owned())
    }
}

fn serves_the_api_through_an_edge(challenge: &str) {
    let mut site = Site::<3>::start(1, |ca| ca.settings(challenge, &ca.dynamic_updates()));
    site.cli("cluster settings set --domain ekiden.test");
    let [http, https] = site.ca.edge_ports;
    // Each server presents the certificate, and the followers forward the session to the leader.
    for server in &site.world.servers {
        eventually("the server has the certificate", seconds(120), || {
            presented(&server.cluster.http.to_string(), HOST, &site.ca.root())
        });
    }
    for _ in 0..6 {
        let settings = site.through_edge("/v3/settings").expect("a response");
        assert_eq!(settings["domain"]["hasCertificate"], true, "{settings}");
    }
    assert_eq!(site.cli("open --print"), format!("https://{HOST}:{https}/ui/apps\n"));

    let (place, url) = (format!("{HOST}:{http}:127.0.0.1"), format!("http://{HOST}:{http}/v3/settings"));
    let plain = run(Tool::Curl.path(), &["-si", "--noproxy", "*", "--resolve", &place, &url]);
    let plain = String::from_utf8_lossy(&plain.stdout);
    assert!(plain.contains(&format!("https://{HOST}:{https}/v3/settings")), "{plain}");

    site.world.servers[0].process.kill_hard();
    for _ in 0..6 {
        eventually("another server responds", seconds(30), || site.through_edge("/v3/settings"));
    }
    site.cli("cluster settings set --domain none");
    eventually("the edge no longer leads to the API", seconds(30), || {
        site.through_edge("/v3/settings").map_or(Ok(()), Err)
    });
}

#[test]
fn api_gets_a_trusted_certificate_by_http_01() {
    if have(TOOLS) {
        serves_the_api_through_an_edge("http-01");
    }
}

#[test]
fn api_gets_a_trusted_certificate_by_tls_alpn_01() {
    if have(TOOLS) {
        serves_the_api_through_an_edge("tls-alpn-01");
    }
}
