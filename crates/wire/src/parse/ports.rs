//! Normalizes networks and ports from both Marathon formats into one list of ports.
//!
//! Marathon has four fields for ports (`ports`, `portDefinitions`, `container.portMappings`,
//! `container.docker.portMappings`) and three for the network (`networks`, `container.docker.network`, `ipAddress`).
//! Which ones apply depends on the network. This module follows Marathon's normalization rules, in the same order.

use super::duplicates::{Seen, SeenPorts};
use super::limits::labels;
use super::read::Object;
use super::settings::read_port;
use super::{Problems, networks};
use crate::settings::PortSettings;
use model::{HostPortSpec, Network, PortSpec, Protocol};
use serde_json::Value;
use std::collections::BTreeMap;

/// An app's network and ports.
pub(super) struct Attachment {
    pub(super) network: Network,
    pub(super) ports: Vec<PortSpec>,
    pub(super) require_ports: bool,
}

/// Reads the network and the ports of an app.
pub(super) fn read(problems: &mut Problems, app: &Object) -> Attachment {
    // Type errors in `container` were reported when it was first parsed.
    let container = app.object(&mut Problems::default(), "container");
    let docker = container.as_ref().and_then(|it| it.object(&mut Problems::default(), "docker"));
    let networks::RequestedNetwork { network, discovery } =
        networks::read(problems, app, container.as_ref(), docker.as_ref());
    let require_ports = app.boolean(problems, "requirePorts").unwrap_or(false);
    let definitions = definitions(problems, app, require_ports && network == Network::Host);
    let mappings = mappings(problems, container.as_ref(), docker.as_ref(), &network);
    let (ports, require_ports) = match &network {
        Network::Host => {
            if let Some((path, mappings)) = &mappings
                && !mappings.is_empty()
            {
                let message = "port mappings have no effect on the host network: use 'portDefinitions', or a network of mode 'container/bridge'";
                problems.no_effect(path, message);
            }
            (definitions.unwrap_or_else(|| vec![default_port(&network)]), require_ports)
        }
        Network::Bridge | Network::Container { .. } => {
            let mut ports = match mappings {
                Some((_, mappings)) => mappings,
                None if !discovery.is_empty() => discovery.iter().map(|it| discovered(problems, it)).collect(),
                None => vec![default_port(&network)],
            };
            let wanted = definitions.map_or(0, |it| it.len());
            if app.get("portDefinitions").is_some() && wanted > 0 {
                let message = "on a container network, port definitions only set the number of ports: use \
                     'container.portMappings'";
                problems.no_effect(&app.at("portDefinitions"), message);
            }
            while ports.len() < wanted {
                ports.push(PortSpec { name: None, ..default_port(&network) });
            }
            (ports, false)
        }
    };
    check_unique(problems, &network, &ports);
    Attachment { network, ports, require_ports }
}

fn default_port(network: &Network) -> PortSpec {
    PortSpec {
        container_port: 0,
        host_port: default_host_port(network),
        service_port: 0,
        protocol: Protocol::Tcp,
        name: Some("default".to_owned()),
        labels: BTreeMap::new(),
        settings: PortSettings::default(),
    }
}

/// A port gets a host port by default, except on a named network, where the container has its own address.
const fn default_host_port(network: &Network) -> HostPortSpec {
    match network {
        Network::Host | Network::Bridge => HostPortSpec::Any,
        Network::Container { .. } => HostPortSpec::None,
    }
}

/// Parses a port in `ipAddress.discovery`, which is on the container's own address.
fn discovered(problems: &mut Problems, port: &Object) -> PortSpec {
    port.check_known(problems, &["number", "name", "protocol", "labels"]);
    let spec = PortSpec {
        container_port: port.int(problems, "number", 0, 65_535).unwrap_or(0) as u16,
        host_port: HostPortSpec::None,
        service_port: 0,
        protocol: protocol(problems, port),
        name: name(problems, port),
        labels: labels(problems, port, "labels"),
        settings: PortSettings::default(),
    };
    read_port(problems, port, spec)
}

/// Parses `portDefinitions`, or the legacy `ports`, for the host network.
fn definitions(problems: &mut Problems, app: &Object, required: bool) -> Option<Vec<PortSpec>> {
    let host_port = |port: u16| if required && port != 0 { HostPortSpec::Fixed(port) } else { HostPortSpec::Any };
    let old = app.get("ports").map(|_| legacy_ports(problems, app));
    let definitions = app.objects(problems, "portDefinitions").map(|definitions| {
        let read = definitions.iter().map(|definition| {
            definition.check_known(problems, &["port", "labels", "name", "protocol"]);
            let port = definition.int(problems, "port", 0, 65_535).unwrap_or(0) as u16;
            let spec = PortSpec {
                container_port: 0,
                host_port: host_port(port),
                service_port: port,
                protocol: protocol(problems, definition),
                name: name(problems, definition),
                labels: labels(problems, definition, "labels"),
                settings: PortSettings::default(),
            };
            read_port(problems, definition, spec)
        });
        read.collect::<Vec<_>>()
    });
    match (definitions, old) {
        (Some(definitions), Some(old)) if !old.is_empty() => {
            if definitions.iter().map(|it| it.service_port).ne(old.iter().copied()) {
                problems.invalid(&app.at("ports"), "must match the ports in 'portDefinitions', or be omitted");
            }
            Some(definitions)
        }
        (Some(definitions), _) => Some(definitions),
        (None, Some(old)) => Some(
            old.into_iter()
                .map(|port| PortSpec {
                    host_port: host_port(port),
                    service_port: port,
                    name: None,
                    ..default_port(&Network::Host)
                })
                .collect(),
        ),
        (None, None) => None,
    }
}

fn legacy_ports(problems: &mut Problems, app: &Object) -> Vec<u16> {
    let ports = app.array(problems, "ports").unwrap_or_default().iter().enumerate();
    ports
        .map(|(n, port)| {
            let path = format!("{}({n})", app.at("ports"));
            match port.as_f64() {
                None => problems.wrong_type(&path, "error.expected.jsnumber"),
                Some(it) if it.fract() != 0.0 => problems.wrong_type(&path, "error.expected.int"),
                Some(it) if !(0.0..=65_535.0).contains(&it) => {
                    problems.invalid(&path, "must be between 0 and 65535");
                }
                Some(it) => return it as u16,
            }
            0
        })
        .collect()
}

/// Parses `container.portMappings`, or the legacy `container.docker.portMappings`, and returns its path too.
fn mappings(
    problems: &mut Problems,
    container: Option<&Object>,
    docker: Option<&Object>,
    network: &Network,
) -> Option<(String, Vec<PortSpec>)> {
    let given = |it: &&Object| it.get("portMappings").is_some();
    let (new, old) = (container.filter(given), docker.filter(given));
    // Clients that support both formats send an empty list in the one they do not use.
    let is_idle = |it: &&Object| it.get("portMappings").and_then(Value::as_array).is_some_and(Vec::is_empty);
    let (new, old) = match (new, old) {
        (Some(new), Some(old)) if is_idle(&old) => (Some(new), None),
        (Some(new), Some(old)) if is_idle(&new) => (None, Some(old)),
        both => both,
    };
    if let (Some(_), Some(old)) = (new, old) {
        problems.invalid(&old.at("portMappings"), "cannot specify both portMappings and docker.portMappings");
    }
    let holder = new.or(old)?;
    let mappings = holder.objects(problems, "portMappings")?;
    let mappings = mappings.iter().map(|it| mapping(problems, it, network)).collect();
    Some((holder.at("portMappings"), mappings))
}

fn mapping(problems: &mut Problems, mapping: &Object, network: &Network) -> PortSpec {
    const KNOWN: &[&str] = &["containerPort", "hostPort", "servicePort", "protocol", "name", "labels", "networkNames"];
    mapping.check_known(problems, KNOWN);
    let names = mapping.texts(problems, "networkNames").unwrap_or_default();
    let is_there = |it: &String| matches!(network, Network::Container { name, .. } if name == it);
    if !names.iter().all(is_there) {
        problems.invalid(&mapping.at("networkNames"), "must be the name of the app's network, or be omitted");
    }
    let port = |problems: &mut Problems, name| mapping.int(problems, name, 0, 65_535).unwrap_or(0) as u16;
    let port = PortSpec {
        container_port: port(problems, "containerPort"),
        host_port: match port(problems, "hostPort") {
            0 if mapping.get("hostPort").is_none() => default_host_port(network),
            0 => HostPortSpec::Any,
            fixed => HostPortSpec::Fixed(fixed),
        },
        service_port: port(problems, "servicePort"),
        protocol: protocol(problems, mapping),
        name: name(problems, mapping),
        labels: labels(problems, mapping, "labels"),
        settings: PortSettings::default(),
    };
    apply_settings(problems, mapping, network, port)
}

/// Reads a port's settings, and removes its host port if they ask for that. Marathon's format cannot express this on a bridge.
pub(super) fn apply_settings(problems: &mut Problems, at: &Object, network: &Network, port: PortSpec) -> PortSpec {
    let port = read_port(problems, at, port);
    if *network == Network::Host || port.settings.publish() {
        return port;
    }
    if matches!(port.host_port, HostPortSpec::Fixed(_)) {
        let label = PortSettings::DECLARED.publish.label;
        problems.invalid(&at.at("hostPort"), format!("conflicts with the label {label}=false: remove one of them"));
    }
    PortSpec { host_port: HostPortSpec::None, ..port }
}

fn protocol(problems: &mut Problems, port: &Object) -> Protocol {
    match port.one_of(problems, "protocol", &["tcp", "udp", "udp,tcp", "tcp,udp"]) {
        None | Some("tcp") => Protocol::Tcp,
        Some("udp") => Protocol::Udp,
        Some(_) => Protocol::Both,
    }
}

/// `^[a-z0-9]([-a-z0-9]*[a-z0-9])?$` (RAML `LegacyName`)
fn name(problems: &mut Problems, port: &Object) -> Option<String> {
    let name = port.text(problems, "name").filter(|it| !it.is_empty())?;
    let inner = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-';
    if !name.bytes().all(inner) || name.starts_with('-') || name.ends_with('-') {
        problems.invalid(&port.at("name"), "must fully match regular expression '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'");
    }
    Some(name.to_owned())
}

fn check_unique(problems: &mut Problems, network: &Network, ports: &[PortSpec]) {
    let place = match network {
        Network::Host => "/portDefinitions",
        Network::Bridge | Network::Container { .. } => "/container/portMappings",
    };
    // The same number may be used once for TCP and once for UDP.
    let (mut names, mut host_ports, mut service_ports) = (Seen::new(), SeenPorts::new(), SeenPorts::new());
    for port in ports {
        if port.name.as_ref().is_some_and(|it| !names.is_new(it)) {
            problems.invalid(place, "Port names must be unique.");
        }
        let is_new_service = port.service_port == 0 || service_ports.are_new(port.service_port, port.protocol);
        match port.host_port {
            HostPortSpec::Fixed(number) if !host_ports.are_new(number, port.protocol) => {
                let hint = "to use both protocols, define one port with protocol 'udp,tcp'";
                problems.invalid(place, format!("Ports must be unique: host port {number} is specified twice; {hint}"));
            }
            _ if !is_new_service => {
                problems.invalid(
                    place,
                    format!("Ports must be unique: service port {} is specified twice", port.service_port),
                );
            }
            _ => {}
        }
    }
}
