//! Connects stdin, stdout and stderr to the WebSocket of an exec session.

use super::remote::Socket;
use crate::error::{Error, Kind, Result};
use crate::platform::{self, ResizeWatcher};
use futures::{SinkExt, StreamExt};
use std::io::{self, ErrorKind, Read};
use std::thread;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use wire::v3::{ExecResult, TerminalSize};

/// The connection is considered dead after this long without a message.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_mins(1);

const CHUNK_BYTES: usize = 16 << 10;

/// Input that is read in the background.
pub(crate) struct Input {
    chunks: mpsc::Receiver<io::Result<Vec<u8>>>,
    /// Whether any of it, or its end, has been sent.
    pub(crate) is_used: bool,
}

impl Input {
    pub(crate) fn read(mut stdin: Box<dyn Read + Send>) -> Self {
        let (sender, chunks) = mpsc::channel(4);
        // A detached thread, because a terminal read blocks until the user types.
        thread::spawn(move || {
            let mut buffer = vec![0; CHUNK_BYTES];
            loop {
                let chunk = match stdin.read(&mut buffer) {
                    Ok(0) => return,
                    Err(err) if err.kind() == ErrorKind::Interrupted => continue,
                    read => read.map(|n| buffer[..n].to_vec()),
                };
                if sender.blocking_send(chunk).is_err() {
                    return;
                }
            }
        });
        Self { chunks, is_used: false }
    }

    /// Returns whether data or a read error is waiting.
    pub(crate) fn has_data(&self) -> bool {
        !self.chunks.is_empty()
    }

    /// Returns whether nothing more will arrive.
    pub(crate) fn has_ended(&self) -> bool {
        self.chunks.is_closed() && self.chunks.is_empty()
    }

    /// Returns whether it is still open and has nothing to send.
    pub(crate) fn is_idle(&self) -> bool {
        !self.chunks.is_closed() && self.chunks.is_empty()
    }
}

/// Forwards input and output until the session ends. The first argument of `print` is whether the bytes are for stderr.
pub(crate) async fn relay(
    socket: &mut Socket,
    input: &mut Input,
    is_raw: bool,
    mut print: impl FnMut(bool, &[u8]) -> Result<()>,
) -> Result<ExecResult> {
    let (mut sink, mut messages) = socket.split();
    let up = async {
        let resize = |size: TerminalSize| on_channel(4, &serde_json::to_vec(&size).unwrap_or_default());
        let mut watcher = ResizeWatcher::new(is_raw);
        if let Some(size) = platform::terminal_size().filter(|_| is_raw) {
            let _ = sink.send(resize(size)).await;
        }
        loop {
            let (message, is_last) = tokio::select! {
                chunk = input.chunks.recv() => {
                    input.is_used = true;
                    match chunk {
                        Some(Ok(bytes)) => (on_channel(0, &bytes), false),
                        // The command must not mistake partial input for all of it.
                        Some(Err(err)) => {
                            let err = Error::new(Kind::Unexpected, format!("cannot read stdin: {err}"));
                            return err.hint("`--no-stdin` runs the command without input");
                        }
                        None => (on_channel(255, &[0]), true),
                    }
                }
                size = watcher.next() => (resize(size), false),
            };
            if sink.send(message).await.is_err() || is_last {
                return std::future::pending().await;
            }
        }
    };
    let down = async {
        // The server sends keepalives, so a timeout frees the terminal if the connection is dead.
        while let Ok(Some(Ok(message))) = timeout(IDLE_TIMEOUT, messages.next()).await {
            let Message::Binary(bytes) = message else { continue };
            match bytes.split_first() {
                Some((channel @ (1 | 2), text)) => print(*channel == 2, text)?,
                Some((3, end)) => return Ok(serde_json::from_slice(end).unwrap_or_default()),
                _ => {}
            }
        }
        Ok(ExecResult::default())
    };
    tokio::select! {
        ended = down => ended,
        err = up => Err(err),
    }
}

pub(crate) fn on_channel(channel: u8, bytes: &[u8]) -> Message {
    Message::Binary([&[channel], bytes].concat().into())
}
