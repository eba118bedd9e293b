//! Errors that prevent a gateway from starting.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

/// Why a gateway cannot start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The data directory is unusable.
    #[error("cannot use the data directory {}", path.display())]
    DataDir {
        /// The directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// An address cannot be bound.
    #[error("cannot listen on {address}; free the port or change `{key}`")]
    Listen {
        /// The configuration key.
        key: &'static str,
        address: SocketAddr,
        /// The underlying error.
        source: io::Error,
    },
    /// Another process uses the data directory and did not hand over.
    #[error("cannot take over from the gateway that is running on this data directory")]
    Takeover(#[source] io::Error),
    /// The system refused a resource, such as a thread or a file descriptor.
    #[error("cannot start the gateway")]
    System(#[from] io::Error),
    /// The metrics are already registered.
    #[error("cannot register metrics")]
    Metrics(#[from] prometheus::Error),
}
