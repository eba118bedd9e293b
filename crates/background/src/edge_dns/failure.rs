//! Why the edges' DNS records could not be read or changed. No message contains a credential.

use http::StatusCode;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    #[error("this server cannot decrypt the credentials; set them again")]
    Undecryptable,
    #[error("the leader's configuration has no `hook` under [acme.dns]; set it on every server")]
    NoHook,
    #[error("the TSIG key's {part} is invalid: {reason}")]
    InvalidKey { part: &'static str, reason: String },
    /// The name server or the hook has failed.
    #[error("{0}")]
    Update(String),
    #[error("the records of {name} are not as expected after the update; check that the server is the zone's primary")]
    NotApplied { name: String },
    #[error("{name} is a CNAME; manage its target instead")]
    Alias { name: String },
    #[error("the Cloudflare token sees no zone that contains {name}; give it Zone Read and DNS Edit for that zone")]
    NoZone { name: String },
    #[error("Cloudflare responded with {status}: {reason}")]
    Cloudflare { status: StatusCode, reason: String },
    #[error("cannot reach Cloudflare: {reason}")]
    Unreachable { reason: String },
}
