//! Sessions that reach a port, the files or the input of a container, without a command in it.
//!
//! They use the messages of an exec session. [`super::FromExec::Ended`] confirms that all data has arrived.

use crate::InstanceId;
use serde::{Deserialize, Serialize};

/// The name of the copied file or directory in the tar archive of a copy.
pub const ARCHIVE_ROOT: &str = "data";

/// How a session with [`TunnelTarget::Stdin`] is recorded in the log.
pub const ATTACH_COMMAND: &str = "ekiden run (input)";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TunnelQuery {
    pub instance: InstanceId,
    /// The pod's container. Empty for an app.
    pub container: String,
    pub target: TunnelTarget,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TunnelTarget {
    /// A TCP connection to a port.
    Port { port: u16, is_host_network: bool },
    /// Sends the file or directory at an absolute path as a tar archive.
    Download { path: String },
    /// Unpacks a tar archive at an absolute path, or under `name` in it if that is a directory.
    Upload { path: String, name: Option<String> },
    /// The standard input of a job that keeps it open. A terminal also sends its output, from the first byte.
    Stdin { is_terminal: bool },
}

impl TunnelTarget {
    /// Returns whether the node must allow exec. Input gives a user no more than choosing the job's command did.
    pub const fn needs_exec(&self) -> bool {
        !matches!(self, Self::Stdin { .. })
    }
}
