//! Who may speak on the link: the cluster's own authority, the certificates that it makes, and TLS by them.
//!
//! Members and agents know each other by certificates, not by names or addresses of hosts: a certificate says of which
//! cluster somebody is, and which member or agent ([`Subject`]). Whoever has none comes with an invitation, and leaves
//! with a certificate.
//!
//! | read | to learn |
//! |---|---|
//! | [`Subject`] | who somebody is, as it stands in a certificate |
//! | [`Authority`] | who makes certificates, what stands in them, and how its key is replaced |
//! | [`Papers`] | what somebody proves itself with: a key, a certificate, and whom it believes |
//! | `tls` | whose certificate is taken for whose |
//! | [`Identity`] | papers at work: connections, also after they were renewed |
//! | [`Stream`], `blocking` | a connection, for tasks and for threads |
//! | `invitation` | who is invited, and that an invitation is used once |
//! | [`Keyring`] | what the cluster's secrets are sealed with |
//! | [`registry`] | what somebody who wants a certificate is answered |
//! | [`enrollment`] | how a certificate is requested without a join token |
//! | [`rotation`] | how a member follows the cluster's authority |
//! | `why` | what went wrong, in words |
//!
//! Time is an argument, except where a connection is made.

mod authority;
mod blocking;
pub mod enrollment;
mod files;
mod identity;
mod invitation;
mod keyring;
mod papers;
mod random;
pub mod registry;
pub mod rotation;
mod stream;
mod subject;
mod tcp;
#[cfg(test)]
mod tests;
mod tls;
mod why;

pub use authority::{Authority, LIFETIME};
pub use blocking::{Incoming, Outgoing};
pub use identity::{Identity, address_of, keep_members, members_of};
pub use invitation::{INVITED_FOR, Invited, invite};
pub use keyring::{Keyring, Unopened};
pub use papers::{Papers, Request, Span, authorities_in, shown};
pub use random::random_number;
pub use stream::Stream;
pub use subject::{Role, Subject};
pub use tcp::{hasten, reach};
pub use tls::Guest;

use std::path::PathBuf;

/// The folder of a data directory that has all of this.
pub const FOLDER: &str = "identity";

/// Why something about an identity cannot be done.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file could not be read or written.
    #[error("cannot use {}", path.display())]
    Io {
        /// Which file.
        path: PathBuf,
        /// Why.
        source: std::io::Error,
    },
    /// A text is not what it should be: a key, a certificate, an invitation.
    #[error("{what} cannot be read")]
    Damaged {
        /// What it should be.
        what: &'static str,
    },
    /// A certificate could not be made.
    #[error("cannot make a certificate")]
    Certify(#[from] rcgen::Error),
    /// Key and certificates do not go together, or are of a kind that is not spoken.
    #[error("the key and the certificates cannot be used")]
    Unusable(#[source] Box<dyn std::error::Error + Send + Sync>),
}

impl Error {
    fn unusable(source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::Unusable(source.into())
    }
}
