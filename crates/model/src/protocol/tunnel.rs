//! Sessions that reach a port, the files or the input of a container, without a command in it.
//!
//! They use the messages of an exec session. [`super::FromExec::Ended`] confirms that all data has arrived.

use crate::{AppId, Blob, InstanceId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The name of the copied file or directory in the tar archive of a copy.
pub const ARCHIVE_ROOT: &str = "data";

/// How a session with [`TunnelTarget::Stdin`] is recorded in the log.
pub const ATTACH_COMMAND: &str = "ekiden run (input)";

/// How a session with [`TunnelTarget::Build`] is recorded in the log.
pub const BUILD_COMMAND: &str = "ekiden build";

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
    /// Builds an image for `app` in a job, reading no other images than `images`. The input is a line of JSON and the
    /// packed files. The build's output arrives on stderr, and then a [`BuiltImage`] as one JSON message on stdout.
    Build { app: AppId, images: BTreeSet<String> },
}

/// The result of a build. Its node keeps the blobs until the session ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BuiltImage {
    /// The exact text of the image's configuration.
    pub config: String,
    pub blobs: Vec<Blob>,
}

impl TunnelTarget {
    /// Returns whether the node must allow exec. Input or a build gives a user no more than choosing a job's command.
    pub const fn needs_exec(&self) -> bool {
        !matches!(self, Self::Stdin { .. } | Self::Build { .. })
    }
}
