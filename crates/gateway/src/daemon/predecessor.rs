//! The connection between a gateway and the process that it replaced, while that one finishes its connections.
//!
//! The old process has no leader and no agent. The new one passes every change on to it, and waits for it in each
//! drain. After several upgrades in a row, the processes form a chain.

use super::handover::{read, write};
use super::saved::Membership;
use super::traffic::TrafficSource;
use model::InstanceId;
use model::gateway::{LocalInstance, TableUpdate, Traffic};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

/// A process that reads nothing for this long gets no more changes, which would otherwise pile up.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// A change to a gateway's state.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Change {
    Table(TableUpdate),
    Instances(Vec<LocalInstance>),
    Membership(Membership),
}

/// A message to the old process.
#[derive(Serialize, Deserialize)]
pub(super) enum ToPredecessor {
    Change(Change),
    Drain { instance: InstanceId, timeout_ms: u64 },
}

/// A message from the old process.
#[derive(Serialize, Deserialize)]
pub(super) enum FromPredecessor {
    Drained(InstanceId),
    Traffic(Vec<Traffic>),
}

/// The drains that wait for the old process. Dropping a sender ends the wait.
type Waiting = Mutex<HashMap<InstanceId, Vec<oneshot::Sender<()>>>>;

/// The new process's end. Its methods do nothing once the old process has exited.
#[derive(Clone)]
pub(super) struct Predecessor {
    outbox: mpsc::UnboundedSender<ToPredecessor>,
    waiting: Arc<Waiting>,
}

impl Predecessor {
    /// Starts serving the connection, if there is one.
    pub(super) fn new(stream: Option<UnixStream>, traffic: TrafficSource) -> Self {
        let (outbox, messages) = mpsc::unbounded_channel();
        let waiting = Arc::default();
        if let Some(stream) = stream {
            tokio::spawn(exchange(stream, messages, Arc::clone(&waiting), traffic));
        }
        Self { outbox, waiting }
    }

    pub(super) fn forward(&self, change: &Change) {
        if !self.outbox.is_closed() {
            let _ = self.outbox.send(ToPredecessor::Change(change.clone()));
        }
    }

    /// Waits until the old process has no requests for the instance.
    pub(super) async fn drain(&self, instance: InstanceId, timeout_ms: u64) {
        if self.outbox.is_closed() {
            return;
        }
        let (drained, done) = oneshot::channel();
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner).entry(instance).or_default().push(drained);
        let _ = self.outbox.send(ToPredecessor::Drain { instance, timeout_ms });
        tokio::select! {
            _ = done => {}
            () = self.exited() => {}
        }
    }

    /// Waits until the old process has exited.
    pub(super) async fn exited(&self) {
        self.outbox.closed().await;
    }
}

async fn exchange(
    stream: UnixStream,
    mut messages: mpsc::UnboundedReceiver<ToPredecessor>,
    waiting: Arc<Waiting>,
    traffic: TrafficSource,
) {
    let (mut reader, mut writer) = stream.into_split();
    let writing = async {
        while let Some(message) = messages.recv().await {
            timeout(WRITE_TIMEOUT, write(&mut writer, &message)).await??;
        }
        io::Result::Ok(())
    };
    let reading = async {
        while let Ok(message) = read(&mut reader).await {
            match message {
                FromPredecessor::Drained(instance) => {
                    waiting.lock().unwrap_or_else(PoisonError::into_inner).remove(&instance);
                }
                FromPredecessor::Traffic(report) => traffic.add_earlier(report),
            }
        }
        tracing::info!("the previous gateway process has exited");
    };
    tokio::select! {
        _ = writing => {}
        () = reading => {}
    }
}
