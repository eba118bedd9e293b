//! A private Consul agent for one test.

use super::http;
use super::process::{Process, Scratch, free_ports, stdout_of};
use super::tools::Tool;
use super::wait::{eventually, seconds};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// A Consul agent in dev mode, stopped on drop.
pub(crate) struct Consul {
    process: Process,
    http: SocketAddr,
    dns_port: u16,
    _scratch: Scratch,
}

impl Consul {
    /// Starts Consul and waits until it is ready.
    pub(crate) fn start() -> Self {
        let scratch = Scratch::new();
        let [http, dns, server, lan, wan] = free_ports();
        let config = json!({
            "node_name": "e2e",
            "bind_addr": "127.0.0.1",
            "client_addr": "127.0.0.1",
            "disable_update_check": true,
            "ports": { "http": http, "dns": dns, "server": server, "serf_lan": lan, "serf_wan": wan, "grpc": -1 },
        });
        let config = scratch.write("consul.json", config.to_string());
        let args = ["agent", "-dev", "-config-file", config.to_str().expect("path is UTF-8")];
        let process = Process::start("consul", &Tool::Consul.path(), &args, &scratch.path("consul.log"));
        let mut it = Self { process, http: SocketAddr::from(([127, 0, 0, 1], http)), dns_port: dns, _scratch: scratch };
        eventually("Consul has a leader and lists its node", seconds(30), || {
            it.process.check();
            match http::get(it.http, "/v1/catalog/nodes") {
                Ok(response) if response.status == 200 && response.json()[0]["Node"] == "e2e" => Ok(()),
                Ok(response) => Err(response.to_string()),
                Err(error) => Err(error.to_string()),
            }
        });
        it
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.http)
    }

    /// Returns the address and port of each SRV record of a service, using `dig`.
    pub(crate) fn srv(&self, service: &str) -> BTreeSet<(String, u16)> {
        let (port, name) = (self.dns_port.to_string(), format!("{service}.service.consul"));
        let args = ["@127.0.0.1", "-p", &port, &name, "SRV", "+short", "+time=2", "+tries=1"];
        let output = stdout_of(Tool::Dig.path(), &args);
        let line = |line: &str| {
            let mut words = line.split(' ').skip(2);
            let port = words.next()?.parse().ok()?;
            Some((address_of(words.next()?), port))
        };
        output.lines().map(|it| line(it).unwrap_or_else(|| panic!("unexpected dig output: {it}"))).collect()
    }

    /// Returns a service's addresses from the catalog.
    pub(crate) fn catalog(&self, service: &str) -> std::io::Result<Vec<SocketAddr>> {
        let found = http::get(self.http, &format!("/v1/catalog/service/{service}"))?.json();
        let address = |it: &Value| {
            let port = it["ServicePort"].as_u64()? as u16;
            Some(SocketAddr::new(it["ServiceAddress"].as_str()?.parse().ok()?, port))
        };
        Ok(found.as_array().into_iter().flatten().filter_map(address).collect())
    }

    /// Returns the agent's services by id.
    pub(crate) fn entries(&self) -> Value {
        http::get(self.http, "/v1/agent/services").expect("Consul responds").ok_json()
    }

    /// Registers a service directly, as a third party would.
    pub(crate) fn register(&self, entry: &Value) {
        let body = entry.to_string();
        let response = http::send(self.http, "PUT", "/v1/agent/service/register", body.as_bytes());
        assert_eq!(response.expect("Consul responds").status, 200);
    }

    /// Suspends or resumes the process.
    pub(crate) fn hang(&self, on: bool) {
        self.process.signal(if on { "STOP" } else { "CONT" });
    }
}

/// Decodes an address that Consul returns as a name: `7f000001.addr.dc1.consul.` is 127.0.0.1.
fn address_of(name: &str) -> String {
    let hex = name.split('.').next().filter(|it| it.len() == 8).and_then(|it| u32::from_str_radix(it, 16).ok());
    hex.map_or_else(|| name.to_owned(), |it| std::net::Ipv4Addr::from(it).to_string())
}
