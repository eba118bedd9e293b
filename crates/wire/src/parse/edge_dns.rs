//! Parses changes of the settings for the edges' DNS records. Errors never include a secret.

use super::Problems;
use super::read::Object;
use model::gateway::parse_host;
use model::{Plaintext, TsigKey};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

/// Each name costs requests to the provider every minute.
const NAMES_MAX: usize = 16;
const ADDRESSES_MAX: usize = 8;
const VALUE_BYTES_MAX: usize = 1024;

/// The `edgeDns` field of `PATCH /v3/settings`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EdgeDnsRequest {
    pub provider: Option<RequestedDnsProvider>,
    pub names: Option<Vec<String>>,
    /// By node name.
    pub addresses: BTreeMap<String, BTreeSet<IpAddr>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestedDnsProvider {
    Rfc2136 { key: TsigKey, secret: Plaintext },
    Cloudflare { token: Plaintext },
    Hook,
    Stop,
}

pub(super) fn read(problems: &mut Problems, settings: &Object<'_>) -> EdgeDnsRequest {
    let Some(object) = settings.object(problems, "edgeDns") else { return EdgeDnsRequest::default() };
    object.check_known(problems, &["provider", "server", "tsigKey", "tsigAlgorithm", "secret", "names", "addresses"]);
    EdgeDnsRequest {
        provider: provider(problems, &object),
        names: names(problems, &object),
        addresses: addresses(problems, &object),
    }
}

fn provider(problems: &mut Problems, object: &Object<'_>) -> Option<RequestedDnsProvider> {
    let kind = object.one_of(problems, "provider", &["rfc2136", "cloudflare", "hook", "none"]);
    for field in ["server", "tsigKey", "tsigAlgorithm"] {
        if object.get(field).is_some() && kind != Some("rfc2136") {
            problems.invalid(&object.at(field), "applies only to the provider rfc2136");
        }
    }
    if object.get("secret").is_some() && !matches!(kind, Some("rfc2136" | "cloudflare")) {
        problems.invalid(&object.at("secret"), "applies only to the providers rfc2136 and cloudflare");
    }
    Some(match kind? {
        "rfc2136" => {
            let (server, name) = (server(problems, object), word(problems, object, "tsigKey"));
            let secret = Plaintext::new(word(problems, object, "secret")?.as_bytes());
            let algorithm = object.text(problems, "tsigAlgorithm").unwrap_or("hmac-sha256").to_owned();
            RequestedDnsProvider::Rfc2136 {
                key: TsigKey { server: server?, name: name?.to_owned(), algorithm },
                secret,
            }
        }
        "cloudflare" => {
            RequestedDnsProvider::Cloudflare { token: Plaintext::new(word(problems, object, "secret")?.as_bytes()) }
        }
        "hook" => RequestedDnsProvider::Hook,
        _ => RequestedDnsProvider::Stop,
    })
}

/// Returns the name server as `host:port`.
fn server(problems: &mut Problems, object: &Object<'_>) -> Option<String> {
    let text = word(problems, object, "server")?;
    if let Ok(address) = text.parse().or_else(|_| text.parse().map(|ip| SocketAddr::new(ip, 53))) {
        return Some(address.to_string());
    }
    let (host, port) = text.split_once(':').unwrap_or((text, "53"));
    if parse_host(host).is_err() || host.contains('*') || port.parse::<u16>().is_err() {
        problems.invalid(&object.at("server"), "must be HOST or HOST:PORT, such as ns1.example.net");
    }
    Some(format!("{host}:{port}"))
}

fn word<'a>(problems: &mut Problems, object: &Object<'a>, field: &str) -> Option<&'a str> {
    let text = object.required_text(problems, field)?;
    if !(1..=VALUE_BYTES_MAX).contains(&text.len()) || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        problems.invalid(&object.at(field), format!("must be one word of at most {VALUE_BYTES_MAX} ASCII characters"));
    }
    Some(text)
}

fn names(problems: &mut Problems, object: &Object<'_>) -> Option<Vec<String>> {
    let (typed, mut names) = (object.texts(problems, "names")?, BTreeSet::new());
    if typed.len() > NAMES_MAX {
        problems.invalid(&object.at("names"), format!("must have at most {NAMES_MAX} names"));
    }
    for name in typed.iter().take(NAMES_MAX) {
        match parse_host(name) {
            Ok(name) if name.trim_start_matches("*.").contains('.') => drop(names.insert(name)),
            Ok(_) => problems.invalid(&object.at("names"), "each must be a full name, such as *.example.net"),
            Err(why) => problems.invalid(&object.at("names"), format!("each {why}")),
        }
    }
    Some(names.into_iter().collect())
}

fn addresses(problems: &mut Problems, object: &Object<'_>) -> BTreeMap<String, BTreeSet<IpAddr>> {
    let mut all = BTreeMap::new();
    let Some(nodes) = object.entries(problems, "addresses") else { return all };
    for (node, _) in nodes.fields() {
        let typed = nodes.texts(problems, node).unwrap_or_default();
        let parse = |text: &String| text.parse().ok().filter(|ip: &IpAddr| !ip.is_unspecified() && !ip.is_multicast());
        match typed.iter().map(parse).collect::<Option<BTreeSet<_>>>() {
            Some(addresses) if addresses.len() <= ADDRESSES_MAX => drop(all.insert(node.clone(), addresses)),
            _ => problems.invalid(&nodes.at(node), format!("must be at most {ADDRESSES_MAX} IP addresses of the node")),
        }
    }
    all
}
