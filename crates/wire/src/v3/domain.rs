//! The cluster's domain.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The cluster's domain, and the names under it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DomainSettings {
    /// The domain, such as `example.net`.
    pub name: String,
    /// The URL of the web UI and the API.
    pub url: String,
    /// Whether that URL has a valid certificate.
    pub has_certificate: bool,
    /// Why it cannot be obtained or renewed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_problem: Option<String>,
    /// The domain under which previews get their hosts.
    pub preview_domain: String,
    /// The DNS names that must lead to the edges.
    pub dns_names: Vec<String>,
}
