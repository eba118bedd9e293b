//! The settings for the edges' DNS records.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How the cluster keeps the addresses of its working edges in DNS.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EdgeDnsSettings {
    /// `rfc2136`, `cloudflare` or `hook`.
    pub provider: String,
    /// With `rfc2136`, the name server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// With `rfc2136`, the name of the TSIG key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tsig_key: Option<String>,
    /// The names of the records.
    pub names: Vec<String>,
    /// The public addresses of each edge, by node. An empty list means that they are unknown.
    pub addresses: BTreeMap<String, Vec<String>>,
    /// Why the last update failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A change of the settings for the edges' DNS records. Absent settings stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EdgeDnsSettingsChange {
    /// `rfc2136`, `cloudflare` or `hook`, with all of its fields. `none` leaves the records as they are from now on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// With `rfc2136`, the primary name server as `HOST` or `HOST:PORT`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// With `rfc2136`, the name of the TSIG key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tsig_key: Option<String>,
    /// With `rfc2136`, the key's algorithm. Default: `hmac-sha256`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tsig_algorithm: Option<String>,
    /// The TSIG key's secret in Base64, or Cloudflare's API token. No request returns it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// The names of the records. An empty list uses those of the cluster's domain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub names: Option<Vec<String>>,
    /// The public addresses of edges, by node. An empty list restores the node's own.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub addresses: BTreeMap<String, Vec<String>>,
}
