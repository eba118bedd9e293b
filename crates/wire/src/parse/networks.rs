//! Parses an app's network: `networks`, or the legacy `container.docker.network` and `ipAddress`.

use super::Problems;
use super::limits::labels;
use super::read::Object;
use model::Network;

const NAME_BYTES_MAX: usize = 63;

/// An app's network, with the ports requested through `ipAddress`.
pub(super) struct RequestedNetwork<'a> {
    pub(super) network: Network,
    /// `ipAddress.discovery.ports`, if they apply.
    pub(super) discovery: Vec<Object<'a>>,
}

/// Reads the network of an app.
pub(super) fn read<'a>(
    problems: &mut Problems,
    app: &Object<'a>,
    container: Option<&Object<'a>>,
    docker: Option<&Object<'a>>,
) -> RequestedNetwork<'a> {
    let networks = app.objects(problems, "networks").unwrap_or_default();
    let legacy = docker.and_then(|docker| {
        let word = docker.one_of(problems, "network", &["HOST", "BRIDGE", "USER", "NONE"])?;
        Some((docker.at("network"), word))
    });
    let address = app.object(problems, "ipAddress");
    if let Some(first) = networks.first() {
        if let Some((path, _)) = &legacy {
            problems.invalid(path, "cannot be combined with 'networks'");
        }
        if let Some(address) = &address {
            problems.invalid(address.path(), "cannot be combined with 'networks'");
        }
        if networks.len() > 1 {
            problems.invalid(
                &app.at("networks"),
                "must be one network: may only specify a single container network when using the Docker container \
                 engine, which all Ekiden apps use",
            );
        }
        return RequestedNetwork { network: declared(problems, first), discovery: Vec::new() };
    }
    let network = match (legacy, &address) {
        (Some((path, "USER")), None) => {
            problems.invalid(
                &path,
                "the network of type USER must be named: set 'ipAddress.networkName', or use 'networks'",
            );
            Network::Bridge
        }
        (Some((path, "NONE")), _) => {
            problems.invalid(&path, "unsupported docker network type");
            Network::Host
        }
        (Some((_, "USER")) | None, Some(address)) => return from_ip_address(problems, app, container, address),
        (Some((_, word)), address) => {
            if let Some(address) = address {
                problems.no_effect(address.path(), format!("has no effect with the Docker network {word}"));
            }
            if word == "BRIDGE" { Network::Bridge } else { Network::Host }
        }
        (None, None) => Network::Host,
    };
    RequestedNetwork { network, discovery: Vec::new() }
}

fn declared(problems: &mut Problems, network: &Object) -> Network {
    network.check_known(problems, &["mode", "name", "labels"]);
    let mode = network.one_of(problems, "mode", &["container", "container/bridge", "host"]);
    let name = network.text(problems, "name").filter(|it| !it.is_empty());
    let labels = labels(problems, network, "labels");
    let mode = mode.unwrap_or("container");
    if mode == "container" {
        return Network::Container { name: network_name(problems, &network.at("name"), name), labels };
    }
    if name.is_some() {
        problems.invalid(&network.at("name"), format!("must be omitted for a network of mode '{mode}'"));
    }
    if !labels.is_empty() {
        problems.invalid(&network.at("labels"), format!("must be omitted for a network of mode '{mode}'"));
    }
    if mode == "host" { Network::Host } else { Network::Bridge }
}

/// Parses the network from `ipAddress`.
fn from_ip_address<'a>(
    problems: &mut Problems,
    app: &Object<'a>,
    container: Option<&Object<'a>>,
    address: &Object<'a>,
) -> RequestedNetwork<'a> {
    address.check_known(problems, &["discovery", "groups", "labels", "networkName", "name"]);
    if address.texts(problems, "groups").is_some_and(|it| !it.is_empty()) {
        problems.invalid(
            &address.at("groups"),
            "Docker networks do not support groups: use a separate network for each group",
        );
    }
    for ports in ["ports", "portDefinitions"] {
        if app.array(&mut Problems::default(), ports).is_some_and(|it| !it.is_empty()) {
            problems.invalid(&app.at(ports), "cannot be combined with 'ipAddress'");
        }
    }
    let name = address.text(problems, "networkName").or_else(|| address.text(problems, "name"));
    let name = network_name(problems, &address.at("networkName"), name.filter(|it| !it.is_empty()));
    let labels = labels(problems, address, "labels");
    let discovery = address.object(problems, "discovery");
    let discovery = discovery.and_then(|it| {
        it.check_known(problems, &["ports"]);
        it.objects(problems, "ports")
    });
    let discovery = discovery.unwrap_or_default();
    let is_docker = container.is_some_and(|it| match it.text(&mut Problems::default(), "type") {
        None => it.get("docker").is_some(),
        Some(kind) => !kind.eq_ignore_ascii_case("MESOS"),
    });
    if is_docker && !discovery.is_empty() {
        problems
            .invalid(&address.at("discovery"), "is not supported for Docker containers: use 'container.portMappings'");
    }
    RequestedNetwork { network: Network::Container { name, labels }, discovery }
}

/// Validates a name against `^[a-z0-9]([-a-z0-9_]*[a-z0-9])?$` (RAML `NetworkName`) and rejects Docker's built-in
/// names.
fn network_name(problems: &mut Problems, path: &str, name: Option<&str>) -> String {
    let Some(name) = name else {
        problems.invalid(path, "Network name must be specified when container network is selected.");
        return String::new();
    };
    let inner = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || matches!(it, b'-' | b'_');
    let ends = |it: char| matches!(it, '-' | '_');
    if name.len() > NAME_BYTES_MAX || !name.bytes().all(inner) || name.starts_with(ends) || name.ends_with(ends) {
        problems.invalid(
            path,
            format!("must fully match regular expression '^[a-z0-9]([-a-z0-9_]*[a-z0-9])?$' and have at most {NAME_BYTES_MAX} characters"),
        );
    }
    match name {
        "host" | "default" | "none" => {
            problems.invalid(
                path,
                format!(
                    "'{name}' is reserved by Docker and is not a container network: use mode 'host' or \
                         'container/bridge'"
                ),
            );
        }
        "bridge" => problems.invalid(path, "for Docker's default bridge, use mode 'container/bridge'"),
        _ => {}
    }
    name.to_owned()
}
