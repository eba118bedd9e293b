//! The identity in a certificate.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::fmt;
use x509_parser::extensions::GeneralName;

/// The characters of a cluster name to percent-encode in a URI.
const PLAIN: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A role in the cluster, displayed as `member 3` or `agent 0123456789abcdef`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// The server with this Raft member ID.
    Member(u64),
    /// The agent with this node ID.
    Agent(u64),
}

/// The identity of a server or agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    /// The cluster name.
    pub cluster: String,
    /// The role in the cluster.
    pub role: Role,
    /// The log index at which an agent was readmitted, or 0. Its earlier certificates are revoked.
    pub since: u64,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Member(id) => write!(f, "member {id}"),
            Self::Agent(number) => write!(f, "agent {number:016x}"),
        }
    }
}

impl Subject {
    /// Returns the URI in the certificate: `ekiden://ekiden/member/3`, `ekiden://ekiden/agent/0123456789abcdef`, or
    /// `ekiden://ekiden/agent/0123456789abcdef/4711` for a readmitted agent.
    pub fn uri(&self) -> String {
        let cluster = utf8_percent_encode(&self.cluster, PLAIN);
        match (self.role, self.since) {
            (Role::Member(id), _) => format!("ekiden://{cluster}/member/{id}"),
            (Role::Agent(number), 0) => format!("ekiden://{cluster}/agent/{number:016x}"),
            (Role::Agent(number), since) => format!("ekiden://{cluster}/agent/{number:016x}/{since}"),
        }
    }

    /// Parses a subject URI. Accepts only the canonical form.
    pub fn from_uri(uri: &str) -> Option<Self> {
        let (cluster, role) = uri.strip_prefix("ekiden://")?.split_once('/')?;
        let (role, since) = match role.split_once('/')? {
            ("member", id) => (Role::Member(id.parse().ok()?), 0),
            ("agent", agent) => {
                let (number, since) = agent.split_once('/').unwrap_or((agent, "0"));
                (Role::Agent(u64::from_str_radix(number, 16).ok()?), since.parse().ok()?)
            }
            _ => return None,
        };
        let cluster = percent_decode_str(cluster).decode_utf8().ok()?.into_owned();
        Some(Self { cluster, role, since }).filter(|it| it.uri() == uri)
    }

    /// Returns the subject of a DER certificate, which must have exactly one alternative name.
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
        let names = certificate.subject_alternative_name().ok()??;
        match names.value.general_names.as_slice() {
            [GeneralName::URI(uri)] => Self::from_uri(uri),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_only_canonical_uris() {
        for (cluster, role, since, uri) in [
            ("ekiden", Role::Member(3), 0, "ekiden://ekiden/member/3"),
            ("ekiden", Role::Agent(0x1f), 0, "ekiden://ekiden/agent/000000000000001f"),
            ("ekiden", Role::Agent(0x1f), 70, "ekiden://ekiden/agent/000000000000001f/70"),
            ("a/b é", Role::Member(1), 0, "ekiden://a%2Fb%20%C3%A9/member/1"),
        ] {
            let subject = Subject { cluster: cluster.to_owned(), role, since };
            assert_eq!(subject.uri(), uri);
            assert_eq!(Subject::from_uri(uri), Some(subject));
        }
        for uri in [
            "",
            "https://ekiden/member/3",
            "ekiden://ekiden/member/03",
            "ekiden://ekiden/member/+3",
            "ekiden://ekiden/member/3/",
            "ekiden://ekiden/member/-1",
            "ekiden://ekiden/agent/1f",
            "ekiden://ekiden/agent/000000000000001F",
            "ekiden://ekiden/agent/0000000000000001f",
            "ekiden://ekiden/agent/000000000000001f/0",
            "ekiden://ekiden/agent/000000000000001f/07",
            "ekiden://ekiden/agent/000000000000001f/7/",
            "ekiden://ekiden/admin/3",
            "ekiden://%65kiden/member/3",
            "ekiden://%ff/member/3",
        ] {
            assert_eq!(Subject::from_uri(uri), None, "{uri}");
        }
    }
}
