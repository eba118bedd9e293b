//! Runs the worker threads, and spreads new connections over them. The first worker also accepts.

use super::handshake;
pub(crate) use super::handshake::Arrival;
use crate::proxy::config::Listener;
use crate::proxy::metrics::Class;
use crate::proxy::outbound::pool::Pool;
use crate::proxy::shared::{Permit, Shared};
use crate::proxy::signal::now_ms;
use crate::proxy::socket;
use crate::proxy::worker::Worker;
use std::collections::HashMap;
use std::io;
use std::net::{TcpListener, TcpStream};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, LocalOptions};
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinHandle, spawn_local};

/// The pause after an error such as too many open files. Connections wait in the listen queue meanwhile.
const ERROR_PAUSE: Duration = Duration::from_millis(50);
const WARNING_INTERVAL_MS: u64 = 10_000;

/// Sends work to the worker threads.
#[derive(Clone)]
pub(crate) struct Workers {
    shared: Arc<Shared>,
    queues: Arc<[mpsc::UnboundedSender<Command>]>,
}

enum Command {
    Serve(TcpStream, Arrival, Permit),
    /// Replaces or removes a listener.
    Listen(Listener, Option<TcpListener>),
    /// Removes all listeners, and then drops the sender.
    StopAccepting(oneshot::Sender<()>),
}

impl Workers {
    /// Starts the threads, which run until `shared.stopped` is set.
    pub(crate) fn start(shared: &Arc<Shared>) -> io::Result<Self> {
        let (queues, receivers): (Vec<_>, Vec<_>) =
            (0..shared.config.workers).map(|_| mpsc::unbounded_channel()).unzip();
        let workers = Self { shared: Arc::clone(shared), queues: queues.into() };
        for (number, commands) in receivers.into_iter().enumerate() {
            workers.spawn(number, commands).inspect_err(|_| shared.stopped.set())?;
        }
        Ok(workers)
    }

    pub(crate) fn listen(&self, kind: Listener, socket: Option<TcpListener>) {
        let _ = self.queues[0].send(Command::Listen(kind, socket));
    }

    /// Returns when no more connections are accepted.
    pub(crate) async fn stop_accepting(&self) {
        let (stopped, wait) = oneshot::channel();
        let _ = self.queues[0].send(Command::StopAccepting(stopped));
        let _ = wait.await;
    }

    /// Hands a connection to a worker, or closes it if there are too many.
    pub(crate) fn serve(&self, stream: TcpStream, arrival: Arrival) {
        let class = match arrival {
            Arrival::Listener(Listener::Peer, _) => Class::Peer,
            Arrival::Listener(..) => Class::Public,
            Arrival::Service { .. } => Class::Service,
        };
        if let Some(permit) = self.shared.admit(class) {
            let _ = self.queues[permit.worker].send(Command::Serve(stream, arrival, permit));
        }
    }

    fn spawn(&self, number: usize, commands: mpsc::UnboundedReceiver<Command>) -> io::Result<()> {
        let workers = self.clone();
        let (report, started) = std::sync::mpsc::channel();
        std::thread::Builder::new().name(format!("proxy-{number}")).spawn(
            move || match Builder::new_current_thread().enable_all().build_local(LocalOptions::default()) {
                Ok(runtime) => {
                    let _ = report.send(Ok(()));
                    runtime.block_on(workers.run(commands));
                }
                Err(error) => drop(report.send(Err(error))),
            },
        )?;
        started.recv().map_err(io::Error::other)?
    }

    async fn run(&self, mut commands: mpsc::UnboundedReceiver<Command>) {
        let worker = Rc::new(Worker { shared: Arc::clone(&self.shared), pool: Pool::default() });
        let mut listeners: HashMap<Listener, JoinHandle<()>> = HashMap::new();
        let obey = async {
            while let Some(command) = commands.recv().await {
                match command {
                    Command::Serve(stream, arrival, permit) => {
                        spawn_local(handshake::run(Rc::clone(&worker), stream, arrival, permit));
                    }
                    Command::Listen(kind, socket) => {
                        stop(listeners.remove(&kind)).await;
                        if let Some(socket) = socket.filter(|_| !self.shared.stopping.is_set()) {
                            listeners.insert(kind, spawn_local(self.clone().accept(kind, socket)));
                        }
                    }
                    Command::StopAccepting(_stopped) => stop(std::mem::take(&mut listeners).into_values()).await,
                }
            }
        };
        tokio::select! {
            () = obey => {}
            () = worker.pool.sweep() => {}
            () = self.shared.stopped.wait() => {}
        }
    }

    async fn accept(self, kind: Listener, socket: TcpListener) {
        let configured = socket.set_nonblocking(true).and_then(|()| socket::configure(&socket));
        let listener = match configured.and_then(|()| tokio::net::TcpListener::from_std(socket)) {
            Ok(listener) => listener,
            Err(error) => return tracing::error!(listener = ?kind, %error, "cannot accept connections"),
        };
        let mut quiet_until_ms = 0;
        loop {
            match listener.accept().await.and_then(|(stream, address)| Ok((stream.into_std()?, address))) {
                Ok((stream, address)) => self.serve(stream, Arrival::Listener(kind, address.ip())),
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    if now_ms() >= quiet_until_ms {
                        quiet_until_ms = now_ms() + WARNING_INTERVAL_MS;
                        tracing::warn!(listener = ?kind, %error, "cannot accept a connection");
                    }
                    tokio::time::sleep(ERROR_PAUSE).await;
                }
            }
        }
    }
}

async fn stop(listeners: impl IntoIterator<Item = JoinHandle<()>>) {
    for listener in listeners {
        listener.abort();
        let _ = listener.await;
    }
}
