//! The connection to the other agent of a copy.

use super::Error;
use link::Link;
use model::protocol::{CopyMessage, CopyProgress};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{mpsc, watch};
use tokio::time::{MissedTickBehavior, interval, timeout};

/// The interval between progress reports, which also show that this side is alive.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// The connection counts as lost after this long without a message.
const SILENCE_MAX: Duration = Duration::from_secs(15);

/// The most output of rsync in one message.
const CHUNK_BYTES: usize = 256 * 1024;

/// The number of messages that are buffered in each direction.
const MESSAGES_WAITING: usize = 8;

pub(super) struct Peer {
    pub(super) outbox: mpsc::Sender<CopyMessage>,
    inbox: mpsc::Receiver<CopyMessage>,
    pub(super) progress: watch::Sender<CopyProgress>,
}

impl Peer {
    /// Returns the peer, and the future that serves its connection until that is closed.
    pub(super) fn over<S: AsyncRead + AsyncWrite>(link: Link<S>) -> (Self, impl Future<Output = ()>) {
        let (outbox, mut outgoing) = mpsc::channel(MESSAGES_WAITING);
        let (incoming, inbox) = mpsc::channel(MESSAGES_WAITING);
        let (progress, reported) = watch::channel(CopyProgress::default());
        let (mut sender, mut receiver) = link.split();
        let write = async move {
            let mut reports = interval(PROGRESS_INTERVAL);
            reports.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                let message = tokio::select! {
                    message = outgoing.recv() => message,
                    _ = reports.tick() => Some(CopyMessage::Progress(*reported.borrow())),
                };
                // The leader closes the connection. Closing it here could discard the last message.
                let Some(message) = message else { return tokio::time::sleep(SILENCE_MAX).await };
                if sender.send(&message).await.is_err() {
                    return;
                }
            }
        };
        let read = async move {
            while let Ok(Ok(message)) = timeout(SILENCE_MAX, receiver.receive()).await {
                if !matches!(message, CopyMessage::Progress(_)) {
                    // After an error, nothing reads the messages that are still in flight.
                    let _ = incoming.send(message).await;
                }
            }
        };
        let connection = async move {
            tokio::select! {
                () = write => {}
                () = read => {}
            }
        };
        (Self { outbox, inbox, progress }, connection)
    }

    pub(super) async fn send(&self, message: CopyMessage) -> Result<(), Error> {
        self.outbox.send(message).await.map_err(|_| Error::Disconnected)
    }

    pub(super) async fn receive(&mut self) -> Result<CopyMessage, Error> {
        self.inbox.recv().await.ok_or(Error::Disconnected)
    }

    /// Connects a process to its counterpart on the other node, until both have closed their output.
    pub(super) async fn connect(
        &mut self,
        mut input: impl AsyncWrite + Unpin,
        mut output: impl AsyncRead + Unpin,
    ) -> Result<(), Error> {
        let Self { outbox, inbox, progress } = self;
        let forward = async move {
            loop {
                let mut chunk = Vec::with_capacity(CHUNK_BYTES);
                let is_closed = output.read_buf(&mut chunk).await? == 0;
                let message = if is_closed { CopyMessage::Closed } else { CopyMessage::Data(chunk) };
                outbox.send(message).await.map_err(|_| Error::Disconnected)?;
                if is_closed {
                    return Ok(());
                }
            }
        };
        let feed = async move {
            loop {
                match inbox.recv().await.ok_or(Error::Disconnected)? {
                    CopyMessage::Data(chunk) => {
                        progress.send_modify(|progress| progress.received_bytes += chunk.len() as u64);
                        // A process that has exited reports the reason itself.
                        let _ = input.write_all(&chunk).await;
                    }
                    CopyMessage::Closed => return Ok(()),
                    _ => return Err(Error::Protocol),
                }
            }
        };
        tokio::try_join!(forward, feed).map(drop)
    }

    /// Reports an error to the leader, unless the leader has ended the pass.
    pub(super) async fn finish(self, result: Result<(), Error>) {
        if let Err(error) = result
            && !matches!(error, Error::Disconnected)
        {
            tracing::warn!(%error, "cannot copy a volume");
            let _ = self.send(CopyMessage::Failed(error.to_string())).await;
        }
    }
}
