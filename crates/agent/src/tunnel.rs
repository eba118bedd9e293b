//! Forwarded ports and file copies. They run nothing in the container, so its image needs no shell and no tar.
//!
//! Docker's archive API is not used, because it mounts a container's volumes again: it would see neither tmpfs mounts
//! nor the host volumes and secrets whose staging mounts are gone.

mod build;
mod channels;
mod download;
mod error;
mod port;
mod root;
#[cfg(test)]
mod tests;
mod upload;

use crate::docker::Docker;
use crate::exec;
use channels::{ChannelReader, ChannelWriter};
use error::Error;
use identity::Stream;
use link::Link;
use model::protocol::{FromExec, ToExec, TunnelQuery, TunnelTarget};
use root::Root;
use std::io::{self, BufWriter, Write as _};
use std::sync::Arc;
use tokio::sync::{Semaphore, mpsc, oneshot};

const CONNECTIONS_MAX: usize = 1024;

/// Each copy has its own thread.
const COPIES_MAX: usize = 16;

/// The most data in one message.
const CHUNK_BYTES: usize = 64 << 10;

/// The limits on concurrent tunnels. Clones share them.
#[derive(Clone)]
pub(crate) struct Limits {
    connections: Arc<Semaphore>,
    copies: Arc<Semaphore>,
}

impl Limits {
    pub(crate) fn new() -> Self {
        Self { connections: Arc::new(Semaphore::new(CONNECTIONS_MAX)), copies: Arc::new(Semaphore::new(COPIES_MAX)) }
    }
}

pub(crate) async fn serve(
    docker: &Docker,
    limits: &Limits,
    query: TunnelQuery,
    link: Link<Stream>,
) -> Result<(), link::Error> {
    tracing::info!(instance = %query.instance, target = ?query.target, "opening a tunnel to a container");
    let (docker, limits) = (docker.clone(), limits.clone());
    exec::relay(link, |input, output| async move { run(&docker, &limits, &query, input, output).await.map(|()| 0) })
        .await
}

async fn run(
    docker: &Docker,
    limits: &Limits,
    query: &TunnelQuery,
    input: mpsc::Receiver<ToExec>,
    output: mpsc::Sender<FromExec>,
) -> Result<(), Error> {
    match query.target.clone() {
        TunnelTarget::Port { port, is_host_network } => {
            let _turn =
                limits.connections.try_acquire().map_err(|_| Error::TooManyConnections { max: CONNECTIONS_MAX })?;
            let stream = port::connect(docker, query.instance, port, is_host_network).await?;
            port::forward(stream, input, &output).await.map_err(|cause| Error::Broken { port, cause })
        }
        TunnelTarget::Stdin { is_terminal } => {
            let _turn =
                limits.connections.try_acquire().map_err(|_| Error::TooManyConnections { max: CONNECTIONS_MAX })?;
            docker.attach_stdin(query.instance, is_terminal, input, &output).await.map_err(Error::Stdin)
        }
        TunnelTarget::Build { app, images } => {
            build::serve(docker, query.instance, (&app, &images), input, &output).await
        }
        TunnelTarget::Download { path } => {
            let send = move |root: &Root| {
                let source = download::Source::open(root, &path)?;
                let _ = output.blocking_send(FromExec::Started);
                let mut archive =
                    BufWriter::with_capacity(CHUNK_BYTES, ChannelWriter::new(&output, model::Stream::Stdout));
                source.pack(&mut archive, &mut ChannelWriter::new(&output, model::Stream::Stderr))?;
                archive.flush()
            };
            copy(docker, limits, query, send).await
        }
        TunnelTarget::Upload { path, name } => {
            let receive = move |root: &Root| {
                let destination = upload::Destination::open(root, &path, name.as_deref())?;
                let _ = output.blocking_send(FromExec::Started);
                destination.unpack(ChannelReader::new(input))
            };
            copy(docker, limits, query, receive).await
        }
    }
}

/// Runs `work` on the container's files, in a thread that may wait for the client for any time.
async fn copy(
    docker: &Docker,
    limits: &Limits,
    query: &TunnelQuery,
    work: impl FnOnce(&Root) -> io::Result<()> + Send + 'static,
) -> Result<(), Error> {
    let _turn = limits.copies.try_acquire().map_err(|_| Error::TooManyCopies { max: COPIES_MAX })?;
    let process = docker.main_pid(query.instance, &query.container).await?;
    let process = process.ok_or(Error::NoContainer)?;
    let (sender, result) = oneshot::channel();
    let run = move || drop(sender.send(Root::of_container(&process).and_then(|root| work(&root))));
    std::thread::Builder::new().name("file copy".to_owned()).spawn(run)?;
    result.await.map_err(io::Error::other)?.map_err(Error::Files)
}
