//! Writes access logs as JSON lines on a thread of its own, so that a slow destination never blocks a worker.

use super::config::AccessLog;
use model::{AppId, InstanceId, Timestamp};
use prometheus::IntCounter;
use serde::Serialize;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, SystemTime};
use tokio::sync::oneshot;

/// Entries that may wait for the writer. Further ones are dropped and counted.
const QUEUE: usize = 16_384;
/// The writer collects entries for this long, so that workers need not wake it for each one.
const BATCH: Duration = Duration::from_millis(20);
/// Text from a client is cut to this length, which bounds the queue's memory.
const TEXT_MAX: usize = 1024;

/// One request or plain TCP connection.
#[derive(Debug, Serialize)]
pub(crate) struct Entry {
    time: String,
    pub(crate) client: IpAddr,
    pub(crate) protocol: &'static str,
    #[serde(flatten)]
    pub(crate) request: Option<Request>,
    pub(crate) bytes: u64,
    pub(crate) duration_ms: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) app: Option<AppId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) route: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) version: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) instance: Option<InstanceId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<&'static str>,
}

/// The part of an entry that only HTTP has.
#[derive(Debug, Serialize)]
pub(crate) struct Request {
    pub(crate) method: String,
    pub(crate) host: String,
    pub(crate) path: String,
    pub(crate) status: u16,
    #[serde(rename = "request_id")]
    pub(crate) id: String,
    pub(crate) user_agent: String,
}

/// The workers' end of the access log.
pub(crate) struct Logger {
    queue: SyncSender<Message>,
    dropped: IntCounter,
}

enum Message {
    Entry(Box<Entry>),
    /// Dropped when everything before it has been written.
    Flush(oneshot::Sender<()>),
}

impl Entry {
    pub(crate) fn new(client: IpAddr, protocol: &'static str, request: Option<Request>) -> Box<Self> {
        let (time, bytes, duration_ms, app, route, version, instance, error) = Default::default();
        Box::new(Self { time, client, protocol, request, bytes, duration_ms, app, route, version, instance, error })
    }
}

/// Converts bytes from a client to text of a limited length.
pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(&bytes[..bytes.len().min(TEXT_MAX)]).into_owned()
}

impl Logger {
    /// Starts the writer, unless the log is off.
    pub(crate) fn start(destination: &AccessLog, dropped: IntCounter) -> io::Result<Option<Self>> {
        let path = match destination {
            AccessLog::Off => return Ok(None),
            AccessLog::Stdout => None,
            AccessLog::File(path) => open(path).map(|_| Some(path.clone()))?,
        };
        let (queue, entries) = sync_channel(QUEUE);
        let lost = dropped.clone();
        std::thread::Builder::new()
            .name("access-log".to_owned())
            .spawn(move || run(&entries, path.as_deref(), &lost))?;
        Ok(Some(Self { queue, dropped }))
    }

    pub(crate) fn write(&self, mut entry: Box<Entry>) {
        entry.time = Timestamp::from(SystemTime::now()).to_string();
        if self.queue.try_send(Message::Entry(entry)).is_err() {
            self.dropped.inc();
        }
    }

    /// Waits up to a second for the queued entries to be written.
    pub(crate) async fn flush(&self) {
        let (written, wait) = oneshot::channel();
        if self.queue.try_send(Message::Flush(written)).is_ok() {
            let _ = tokio::time::timeout(Duration::from_secs(1), wait).await;
        }
    }
}

fn run(messages: &Receiver<Message>, path: Option<&Path>, dropped: &IntCounter) {
    let mut is_failing = false;
    while let Ok(first) = messages.recv() {
        let (mut lines, mut count, mut flushes) = (Vec::new(), 0, Vec::new());
        for message in std::iter::once(first).chain(messages.try_iter().take(QUEUE)) {
            match message {
                Message::Entry(entry) => {
                    serde_json::to_writer(&mut lines, &entry).expect("an entry is valid JSON");
                    lines.push(b'\n');
                    count += 1;
                }
                Message::Flush(written) => flushes.push(written),
            }
        }
        // Opening the file for each batch follows a rotation without a signal.
        let result = match path {
            Some(path) => open(path).and_then(|mut it| it.write_all(&lines)),
            None => io::stdout().write_all(&lines),
        };
        if let Err(error) = &result {
            dropped.inc_by(count);
            if !is_failing {
                tracing::warn!(%error, "cannot write the access log");
            }
        }
        is_failing = result.is_err();
        drop(flushes);
        std::thread::sleep(BATCH);
    }
}

fn open(path: &Path) -> io::Result<File> {
    let opened = OpenOptions::new().create(true).append(true).mode(0o640).open(path);
    opened.map_err(|it| io::Error::new(it.kind(), format!("cannot open the access log {}: {it}", path.display())))
}
