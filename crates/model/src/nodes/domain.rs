//! The cluster's domain, and the names under it that the cluster uses itself.

use crate::gateway::parse_host;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Leaves room for `preview.` and a preview's label in a name of 253 characters.
const DOMAIN_BYTES_MAX: usize = 181;

/// A lowercase DNS name such as `example.net`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Domain(String);

/// A change of the cluster's domain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DomainChange {
    Use(Domain),
    Remove,
}

impl Domain {
    /// How the host name of the web UI and the API begins.
    pub const API_PREFIX: &str = "ekiden.";

    /// Parses a domain, with or without the final dot.
    ///
    /// # Errors
    /// Returns the problem and the fix.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        if text.contains('*') {
            return Err("must be a domain such as example.net, without a wildcard");
        }
        let name = parse_host(text)?;
        let has_top_level = name.rsplit_once('.').is_some_and(|(_, last)| last.parse::<u64>().is_err());
        if !has_top_level || name.contains('_') {
            Err("must be a domain such as example.net")
        } else if name.len() > DOMAIN_BYTES_MAX {
            Err("must be at most 181 characters long")
        } else {
            Ok(Self(name))
        }
    }

    /// Returns the host name of the web UI and the API.
    pub fn api_host(&self) -> String {
        format!("{}{self}", Self::API_PREFIX)
    }

    pub fn is_api_host(&self, host: &str) -> bool {
        host.strip_prefix(Self::API_PREFIX) == Some(self.0.as_str())
    }

    /// Returns the domain of previews. It is separate because a preview may use any name in it, whatever its policy.
    pub fn preview_domain(&self) -> String {
        format!("preview.{self}")
    }
}

impl fmt::Display for Domain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_names_under_which_a_preview_fits() {
        assert_eq!(Domain::parse("Example.NET.").unwrap().api_host(), "ekiden.example.net");
        let longest = format!("{0}.{0}.{1}", "a".repeat(63), "a".repeat(53));
        let preview = format!("{}.{}", "a".repeat(63), Domain::parse(&longest).unwrap().preview_domain());
        assert!(parse_host(&preview).is_ok());
        for text in ["", "net", "*.example.net", "https://example.net", "10.0.0.1", "a_b.net", &format!("{longest}a")] {
            assert!(Domain::parse(text).is_err(), "{text}");
        }
    }
}
