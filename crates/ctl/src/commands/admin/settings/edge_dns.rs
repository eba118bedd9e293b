//! The edges' DNS records in `ekiden cluster settings`.

use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Card;
use clap::Args;
use std::collections::BTreeMap;
use std::net::IpAddr;
use wire::v3::{ClusterSettings, EdgeDnsSettingsChange};

/// The options of `ekiden cluster settings set` for the edges' DNS records.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct EdgeDnsOptions {
    /// Keep only the working edges in DNS; `hook` is the command under [acme.dns], and `none` stops
    #[arg(long, group = "change", value_name = "PROVIDER", value_parser = ["rfc2136", "cloudflare", "hook", "none"])]
    edge_dns: Option<String>,
    /// With `rfc2136`, the zone's primary name server
    #[arg(long, requires = "edge_dns", required_if_eq("edge_dns", "rfc2136"), value_name = "HOST[:PORT]")]
    dns_server: Option<String>,
    /// With `rfc2136`, the name of the TSIG key
    #[arg(long, requires = "edge_dns", required_if_eq("edge_dns", "rfc2136"), value_name = "NAME")]
    dns_tsig_key: Option<String>,
    /// The TSIG key's algorithm [default: hmac-sha256]
    #[arg(long, requires = "dns_tsig_key", value_name = "NAME")]
    dns_tsig_algorithm: Option<String>,
    /// Read the TSIG key's secret or Cloudflare's API token from this file; `-` is stdin
    #[arg(long, requires = "edge_dns", value_name = "FILE")]
    #[arg(required_if_eq_any([("edge_dns", "rfc2136"), ("edge_dns", "cloudflare")]))]
    dns_secret_file: Option<String>,
    /// The names whose records lead to the edges; `auto` uses those of the domain [default: auto]
    #[arg(long, group = "change", value_name = "NAME", value_delimiter = ',')]
    dns_names: Vec<String>,
    /// Set the public addresses of an edge, separated by commas; `NODE=auto` restores its own; repeatable
    #[arg(long, group = "change", value_name = "NODE=ADDRESS", value_parser = edge_address)]
    edge_address: Vec<(String, Vec<String>)>,
}

impl EdgeDnsOptions {
    pub(super) fn change(&self, session: &mut Session<'_>) -> Result<Option<EdgeDnsSettingsChange>> {
        let mut addresses: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (node, list) in &self.edge_address {
            addresses.entry(node.clone()).or_default().extend(list.iter().cloned());
        }
        let change = EdgeDnsSettingsChange {
            provider: self.edge_dns.clone(),
            server: self.dns_server.clone(),
            tsig_key: self.dns_tsig_key.clone(),
            tsig_algorithm: self.dns_tsig_algorithm.clone(),
            secret: self.dns_secret_file.as_ref().map(|file| super::read(session, file)).transpose()?,
            names: match &self.dns_names[..] {
                [] => None,
                [only] if only == "auto" => Some(Vec::new()),
                names => Some(names.to_vec()),
            },
            addresses,
        };
        Ok((change != EdgeDnsSettingsChange::default()).then_some(change))
    }
}

pub(super) fn add_fields(card: &mut Card, settings: &ClusterSettings) {
    let Some(dns) = &settings.edge_dns else { return };
    let server = dns.server.as_ref().map(|server| format!(" at {server}")).unwrap_or_default();
    let failure = dns.error.as_ref().map(|error| format!("; failed: {error}")).unwrap_or_default();
    card.field("edge DNS", format!("{}{server}{failure}", dns.provider));
    card.field("DNS names", dns.names.join(", "));
    for (node, addresses) in &dns.addresses {
        let unknown = || format!("unknown; set it with `--edge-address {node}=ADDRESS`");
        card.field("edge", format!("{node}: {}", if addresses.is_empty() { unknown() } else { addresses.join(", ") }));
    }
}

fn edge_address(typed: &str) -> Result<(String, Vec<String>), &'static str> {
    match typed.split_once('=') {
        Some((node, "auto")) => Ok((node.to_owned(), Vec::new())),
        Some((node, list)) if list.split(',').all(|address| address.parse::<IpAddr>().is_ok()) => {
            Ok((node.to_owned(), list.split(',').map(str::to_owned).collect()))
        }
        _ => Err("expected a node and its IP addresses, such as a=203.0.113.1,2001:db8::1"),
    }
}
