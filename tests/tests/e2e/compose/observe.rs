//! Observes a project's containers through Docker alone, so that both sides are observed in the same way.

use crate::harness::cluster::{list, text};
use crate::harness::process::{run, stdout_of};
use crate::harness::{Tool, docker, eventually, http, seconds};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// The running containers, by service.
pub(super) type Containers = BTreeMap<String, String>;

/// Where a static busybox is put, because an image may have no tools.
const BUSYBOX: &str = "/busybox";

/// Returns the status and body of `GET /` on each published port.
pub(super) fn pages(containers: &Containers) -> BTreeMap<String, String> {
    let mut pages = BTreeMap::new();
    for (service, container) in containers {
        let details = docker::inspect(container).expect("the container exists");
        for (port, bindings) in details["NetworkSettings"]["Ports"].as_object().into_iter().flatten() {
            let Ok(host_port) = text(&bindings[0]["HostPort"]).parse::<u16>() else { continue };
            let address = SocketAddr::from(([127, 0, 0, 1], host_port));
            let response =
                eventually(&format!("{service} responds on {port}"), seconds(60), || http::get(address, "/"));
            pages.insert(format!("{service} {port}"), response.to_string());
        }
    }
    pages
}

pub(super) fn install_busybox(container: &str) {
    let source = Tool::Busybox.path().display().to_string();
    stdout_of("docker", &["cp", "--follow-link", &source, &format!("{container}:{BUSYBOX}")]);
}

/// Returns each name of each service with each port that it listens on, as `name port`.
pub(super) fn addresses(config: &Value, containers: &Containers) -> BTreeSet<String> {
    let mut addresses = BTreeSet::new();
    for (service, container) in containers {
        let own = &config["services"][service];
        let aliases = list(&own["networks"]["default"]["aliases"]).map(text);
        let names: Vec<&str> = aliases.chain(own["container_name"].as_str()).chain([service.as_str()]).collect();
        for port in shell(container, "$b cat /proc/net/tcp /proc/net/tcp6").lines().filter_map(listening_port) {
            addresses.extend(names.iter().map(|name| format!("{name} {port}")));
        }
    }
    addresses
}

/// Returns what each container sees.
pub(super) fn views(config: &Value, containers: &Containers, addresses: &BTreeSet<String>) -> Value {
    let view = |(service, container): (&String, &String)| {
        let details = docker::inspect(container).expect("the container exists");
        let variables = stdout_of("docker", &["exec", container, BUSYBOX, "env"]);
        let mounts = list(&config["services"][service]["volumes"]).map(|it| text(&it["target"]));
        let view = json!({
            "command": [details["Path"], details["Args"]],
            "directory and user": shell(container, "pwd; $b id"),
            "memory limit": details["HostConfig"]["Memory"],
            "variables": variables.lines().filter(|it| !is_added(it)).collect::<BTreeSet<_>>(),
            "files": mounts.map(|path| files(container, path)).collect::<Vec<_>>(),
            "names": addresses.iter().map(|it| format!("{it}: {}", first_line(container, it))).collect::<Vec<_>>(),
        });
        (service.clone(), view)
    };
    containers.iter().map(view).collect::<Map<_, _>>().into()
}

/// Returns whether a variable identifies the container, or is one of Marathon's. `HOST` and `PORT` are compared.
fn is_added(variable: &str) -> bool {
    ["HOSTNAME=", "MARATHON_", "MESOS_", "PORT_", "PORTS=", "PORT0=", "PORT1="]
        .iter()
        .any(|it| variable.starts_with(it))
}

/// Lists a mount and its entries with their owners, and prints its pages. Other files, such as a database's, may differ.
fn files(container: &str, path: &str) -> String {
    let find = format!("$b find {path} -maxdepth 1");
    shell(
        container,
        &format!("{find} -exec $b stat -c '%n %u:%g' {{}} + | $b sort; {find} -name '*.html' -exec $b cat {{}} +"),
    )
}

/// Sends a request from the container, and returns the first line of the response or of the error.
fn first_line(container: &str, address: &str) -> String {
    shell(container, &format!(r"$b printf 'GET / HTTP/1.0\r\n\r\n' | $b nc -w 3 {address} 2>&1 | $b head -n 1"))
}

/// Parses a line of `/proc/net/tcp`, if it is a socket that listens on all addresses.
fn listening_port(line: &str) -> Option<u16> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let (address, port) = fields.get(1)?.split_once(':')?;
    u16::from_str_radix(port, 16).ok().filter(|_| fields.get(3) == Some(&"0A") && address.bytes().all(|it| it == b'0'))
}

/// Runs a script in which `$b` is busybox, and returns all that it prints.
fn shell(container: &str, script: &str) -> String {
    let output = run("docker", &["exec", container, BUSYBOX, "sh", "-c", &format!("b={BUSYBOX}; {script}")]);
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}
