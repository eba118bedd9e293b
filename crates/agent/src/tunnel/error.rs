//! The errors that a tunnel reports to its client.

use crate::docker;
use std::io;

/// Why a tunnel could not open, or ended early.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("the node already forwards {max} connections")]
    TooManyConnections { max: usize },
    #[error("the node already runs {max} copies")]
    TooManyCopies { max: usize },
    #[error("the container is not running")]
    NotRunning,
    #[error("no such container is running; for a pod, name one of its containers")]
    NoContainer,
    #[error("cannot connect to port {port} of the container: {cause}")]
    Connect { port: u16, cause: io::Error },
    #[error(
        "cannot connect to port {port} of the container: {cause}; the app must listen on 0.0.0.0, not only on 127.0.0.1"
    )]
    ConnectFromOutside { port: u16, cause: io::Error },
    #[error("the connection to port {port} failed: {cause}")]
    Broken { port: u16, cause: io::Error },
    #[error("cannot read the build's input: {0}")]
    BuildInput(io::Error),
    #[error("the build was stopped, because a disk of the node is {percent}% full")]
    DiskFull { percent: u8 },
    #[error("cannot store the image: {0}")]
    Store(#[from] crate::uploads::Error),
    #[error(transparent)]
    Build(#[from] docker::BuildError),
    #[error(transparent)]
    Files(#[from] io::Error),
    #[error(transparent)]
    Stdin(docker::StdinError),
    #[error(transparent)]
    Docker(#[from] docker::Error),
}
