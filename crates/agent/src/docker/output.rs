//! Reads a process's output from Docker without losing its end.
//!
//! After a process exits, the Docker daemon waits two seconds for the reader. It then discards what does not fit into its
//! own buffer, and closes the stream as if it were complete. So a reader may block while the process runs, but not after.

use crate::capture::OutputError;
use bollard::container::LogOutput;
use bollard::errors::Error as Bollard;
use bytes::Bytes;
use futures::StreamExt;
use model::Stream;
use model::protocol::FromExec;
use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

/// How often a blocked reader checks that the process still runs, and how long it waits for the response.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A pause of this length may have outlasted the daemon's two seconds.
const RISKY_PAUSE: Duration = Duration::from_millis(1800);

/// How much still arrives after the daemon has discarded output: its buffer of about 1 MB, and what the socket holds.
const BYTES_AFTER_LOSS: Range<usize> = 900_000..8 << 20;

/// How much output is kept in memory for a slow client once the process may have exited.
const BACKLOG_MAX_BYTES: usize = 16 << 20;

/// Detects pauses in reading during which the daemon may have discarded output.
#[derive(Debug, Default)]
pub(super) struct LossDetector {
    /// The bytes received since the last risky pause.
    since_pause: Option<usize>,
}

impl LossDetector {
    /// Records a pause during which the process may have exited.
    pub(super) fn paused(&mut self, pause: Duration) {
        if pause >= RISKY_PAUSE {
            self.since_pause = Some(0);
        }
    }

    pub(super) fn received(&mut self, n_bytes: usize) {
        self.since_pause = self.since_pause.map(|it| it.saturating_add(n_bytes));
    }

    /// Whether output that has now ended is known to be complete.
    pub(super) fn verdict(&self) -> Result<(), OutputError> {
        if self.since_pause.is_some_and(|it| BYTES_AFTER_LOSS.contains(&it)) {
            return Err(OutputError::ReadTooSlowly);
        }
        Ok(())
    }
}

/// Splits a message into its stream and its bytes. A terminal's output counts as stdout.
pub(super) fn split(message: LogOutput) -> (Stream, Bytes) {
    let stream = if matches!(message, LogOutput::StdErr { .. }) { Stream::Stderr } else { Stream::Stdout };
    (stream, message.into_bytes())
}

/// Forwards output to a client. A slow client slows the process down for as long as `is_running` confirms that it runs.
/// Otherwise the output is read into memory.
///
/// Returns an error if the client did not get all of the output.
pub(super) async fn forward<F: Future<Output = bool>>(
    mut output: impl futures::Stream<Item = Result<LogOutput, Bollard>> + Unpin,
    client: &mpsc::Sender<FromExec>,
    is_running: impl Fn() -> F,
) -> Result<(), OutputError> {
    let mut backlog: VecDeque<(Stream, Bytes)> = VecDeque::new();
    let (mut backlog_bytes, mut loss) = (0, LossDetector::default());
    let mut may_have_exited = false;
    // Up to this time the daemon cannot have started to wait for us: we were reading, or the process was running.
    let mut safe_at = Instant::now();
    let mut check_at = safe_at + CHECK_INTERVAL;
    let end = loop {
        let reads = backlog.is_empty() || (may_have_exited && backlog_bytes < BACKLOG_MAX_BYTES);
        if reads {
            loss.paused(safe_at.elapsed());
        }
        tokio::select! {
            biased;
            permit = client.reserve(), if !backlog.is_empty() => {
                let permit = permit.map_err(|_| OutputError::ClientDisconnected)?;
                if let Some((stream, bytes)) = backlog.pop_front() {
                    backlog_bytes -= bytes.len();
                    permit.send(FromExec::Output(stream, bytes.into()));
                }
            }
            // This has its own deadline, because a client that reads a trickle never blocks for long.
            () = sleep(check_at.saturating_duration_since(Instant::now())), if !reads => {
                let asked_at = Instant::now();
                // Newer daemons do not respond while they wait for the reader.
                may_have_exited = !timeout(CHECK_INTERVAL, is_running()).await.unwrap_or(false);
                if !may_have_exited {
                    safe_at = asked_at;
                }
                check_at = Instant::now() + CHECK_INTERVAL;
            }
            message = output.next(), if reads => match message {
                Some(Ok(message)) => {
                    let (stream, bytes) = split(message);
                    loss.received(bytes.len());
                    backlog_bytes += bytes.len();
                    backlog.push_back((stream, bytes));
                }
                Some(Err(error)) => break Err(OutputError::DockerLost { cause: error.to_string() }),
                None => break loss.verdict(),
            },
        }
        if reads {
            safe_at = Instant::now();
        }
    };
    for (stream, bytes) in backlog {
        client.send(FromExec::Output(stream, bytes.into())).await.map_err(|_| OutputError::ClientDisconnected)?;
    }
    end
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;
    use std::cell::Cell;

    const MESSAGE_BYTES: usize = 32 << 10;
    /// How many messages the daemon and the process's pipe hold together.
    const BUFFERED: usize = 40;

    /// Forwards `n` messages from a simulated daemon to a client that waits `delay(i)` before it takes message `i`.
    /// Returns the result, the number of delivered messages, and the most that the daemon was ahead of the client.
    async fn forward_to(
        n: usize,
        daemon_hangs: bool,
        delay: impl Fn(usize) -> Duration,
    ) -> (Result<(), OutputError>, usize, usize) {
        let (n_read, n_delivered, lead) = (Cell::new(0), Cell::new(0), Cell::new(0));
        let exited_at = Cell::new(None::<Instant>);
        let output = stream::iter(std::iter::from_fn(|| {
            let is_late = exited_at.get().is_some_and(|it| it.elapsed() > Duration::from_secs(2));
            if n_read.get() >= if is_late { n - 2 } else { n } {
                return None;
            }
            n_read.set(n_read.get() + 1);
            lead.set(lead.get().max(n_read.get() - n_delivered.get()));
            if n_read.get() + BUFFERED >= n && exited_at.get().is_none() {
                exited_at.set(Some(Instant::now()));
            }
            Some(Ok(LogOutput::StdOut { message: vec![7; MESSAGE_BYTES].into() }))
        }));
        let is_running = || {
            let has_exited = exited_at.get().is_some();
            async move {
                if has_exited && daemon_hangs {
                    sleep(Duration::from_secs(2)).await;
                }
                !has_exited
            }
        };
        let (client, mut inbox) = mpsc::channel(1);
        let send = async {
            let client = client;
            forward(output, &client, is_running).await
        };
        let receive = async {
            loop {
                sleep(delay(n_delivered.get())).await;
                let Some(_) = inbox.recv().await else { break };
                n_delivered.set(n_delivered.get() + 1);
            }
        };
        let (end, ()) = tokio::join!(send, receive);
        (end, n_delivered.get(), lead.get())
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_client_gets_all_output_with_bounded_memory() {
        let delays: [fn(usize) -> u64; 4] =
            [|_| 0, |_| 100, |i| if i == 0 { 60_000 } else { 0 }, |i| if i == 165 { 60_000 } else { 0 }];
        for (case, delay) in delays.into_iter().enumerate() {
            for daemon_hangs in [false, true] {
                let (end, n, lead) = forward_to(200, daemon_hangs, |i| Duration::from_millis(delay(i))).await;
                assert_eq!((end, n), (Ok(()), 200), "case {case}");
                assert!(lead <= BUFFERED + 4, "case {case}: {lead} messages were held");
            }
        }
    }

    #[tokio::test]
    async fn a_broken_connection_is_reported_after_the_output_so_far() {
        let output = [Ok(LogOutput::StdErr { message: "a".into() }), Err(Bollard::RequestTimeoutError)];
        let (client, mut inbox) = mpsc::channel(4);
        let end = forward(stream::iter(output), &client, || async { true }).await;
        assert!(end.unwrap_err().to_string().contains("lost the connection"));
        assert_eq!(inbox.recv().await, Some(FromExec::Output(Stream::Stderr, b"a".to_vec())));
    }

    #[test]
    fn only_a_long_pause_with_a_full_buffer_counts_as_loss() {
        for (pause_ms, bytes_after, is_complete) in
            [(100, 1_200_000, true), (3000, 1_200_000, false), (3000, 10, true), (3000, 50 << 20, true)]
        {
            let mut loss = LossDetector::default();
            loss.paused(Duration::from_millis(pause_ms));
            loss.received(bytes_after);
            assert_eq!(loss.verdict().is_ok(), is_complete, "{pause_ms} ms, {bytes_after} bytes");
        }
    }
}
