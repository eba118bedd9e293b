//! The PostgreSQL server of an instance, which the agent reaches through the functions of `postgres.sh`.

use super::catalog::{History, Segment};
use crate::data::command::{self, DumpOutput, Tail, WAITING_MAX};
use crate::docker::Docker;
use model::protocol::{FromExec, ToExec};
use model::{ArchiveId, InstanceId, Stream, Timestamp};
use std::time::Duration;
use tokio::sync::mpsc;

/// The time limit of a function, apart from a base backup and a recovery.
const TIMEOUT: Duration = Duration::from_mins(1);

/// What `read_wal` prints for a file that does not exist.
const MISSING: &[u8] = b"missing\n";

#[derive(Clone)]
pub(super) struct Server {
    pub(super) docker: Docker,
    pub(super) instance: InstanceId,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Status {
    pub(super) archive: ArchiveId,
    pub(super) segment_bytes: u64,
    /// `None` on a standby.
    pub(super) timeline: Option<u32>,
    /// The end of its WAL.
    pub(super) position: u64,
    /// The start of the WAL that it keeps for the archive.
    pub(super) kept_from: u64,
    pub(super) now: Timestamp,
    /// Which transactions have finished. Every commit changes it.
    pub(super) transactions: String,
}

/// A commit of the agent, at the end of a finished segment.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Seal {
    /// A time just before the commit.
    pub(super) time: Timestamp,
    /// A position in its segment.
    pub(super) position: u64,
    /// The value of [`Status::transactions`] for as long as nothing else has committed since `time`.
    pub(super) transactions: Option<String>,
}

/// Returns the shell line that calls a function.
pub(super) fn call(function: &str) -> String {
    format!("{}\n{function}", include_str!("postgres.sh"))
}

impl Server {
    /// Returns `None` while the server accepts no connections, as when a standby copies its primary.
    pub(super) async fn status(&self) -> Result<Option<Status>, String> {
        self.query("status", |words| if words == ["unready"] { Some(None) } else { Status::parse(words).map(Some) })
            .await
    }

    pub(super) async fn seal(&self) -> Result<Seal, String> {
        self.query("seal", Seal::parse).await
    }

    /// Returns a file of the WAL directory, unless the server no longer has it.
    pub(super) async fn read_wal(&self, name: &str) -> Result<Option<Vec<u8>>, String> {
        Ok(Some(self.run("read_wal", name).await?).filter(|content| content != MISSING))
    }

    pub(super) async fn history(&self, timeline: u32) -> Result<History, String> {
        let name = History::file_name(timeline);
        let text = match timeline {
            1 => Vec::new(),
            _ => self.read_wal(&name).await?.ok_or_else(|| format!("the server lacks its file pg_wal/{name}"))?,
        };
        Ok(History { timeline, text: String::from_utf8_lossy(&text).into_owned() })
    }

    /// Lets the server remove the WAL before a position.
    pub(super) async fn release(&self, position: u64) -> Result<(), String> {
        self.run("release", &format!("{:X}/{:X}", position >> 32, position as u32)).await.map(drop)
    }

    pub(super) async fn drop_slot(&self) -> Result<(), String> {
        self.run("drop_slot", "").await.map(drop)
    }

    pub(super) async fn start_new_archive(&self) -> Result<(), String> {
        self.run("new_archive", "").await.map(drop)
    }

    async fn query<T>(&self, function: &str, parse: fn(&[&str]) -> Option<T>) -> Result<T, String> {
        let output = self.run(function, "").await?;
        let output = String::from_utf8_lossy(&output);
        let words: Vec<&str> = output.split_whitespace().collect();
        parse(&words).ok_or_else(|| format!("unexpected output of the {function} command: {}", output.trim()))
    }

    /// Calls a function and returns its output, which must not be empty.
    async fn run(&self, function: &str, argument: &str) -> Result<Vec<u8>, String> {
        let query = command::dump(self.instance, &call(&format!("{function} {argument}")));
        let (input, input_receiver) = mpsc::channel(1);
        let (output_sender, mut output) = mpsc::channel(WAITING_MAX);
        let _ = input.send(ToExec::InputEnds).await;
        let exec = async move { self.docker.exec(&query, input_receiver, &output_sender).await };
        let (mut stdout, mut stderr) = (DumpOutput::new(Vec::new()), Tail::default());
        let listen = async {
            while let Some(message) = output.recv().await {
                match message {
                    FromExec::Output(Stream::Stderr, bytes) => stderr.push(&bytes),
                    FromExec::Output(_, bytes) => drop(stdout.write(&bytes)),
                    _ => {}
                }
            }
        };
        let listen = async move {
            let listened = tokio::time::timeout(TIMEOUT, listen).await;
            // This kills the command if it still runs.
            drop(input);
            listened
        };
        let (exit, listened) = Box::pin(futures::future::join(exec, listen)).await;
        listened.map_err(|_| format!("the {function} command did not finish within {} s", TIMEOUT.as_secs()))?;
        command::check_exit(function, exit, &stderr)?;
        let (content, complete) = stdout.finish();
        complete.map(|_| content).map_err(|_| format!("the output of the {function} command is incomplete"))
    }
}

impl Status {
    /// Returns the segment that a primary is writing.
    pub(super) fn segment(&self) -> Option<Segment> {
        Some(Segment { timeline: self.timeline?, number: self.position / self.segment_bytes })
    }

    fn parse(words: &[&str]) -> Option<Self> {
        let [identity, segment_bytes, timeline, position, kept_from, now, transactions] = words else { return None };
        Some(Self {
            archive: ArchiveId(crc32fast::hash(identity.as_bytes())),
            segment_bytes: segment_bytes.parse().ok().filter(|bytes| (1 << 20..=1 << 30).contains(bytes))?,
            timeline: u32::from_str_radix(timeline, 16).ok(),
            position: position.parse().ok()?,
            kept_from: kept_from.parse().ok()?,
            now: Timestamp(now.parse().ok()?),
            transactions: (*transactions).to_owned(),
        })
    }
}

impl Seal {
    fn parse(words: &[&str]) -> Option<Self> {
        let [before, id, time, end] = words else { return None };
        let next = id.parse::<u64>().ok()?.checked_add(1)?;
        // A transaction that was running may have committed between `time` and the seal.
        let was_alone = *before == format!("{id}:{id}:");
        Some(Self {
            time: Timestamp(time.parse().ok()?),
            position: end.parse::<u64>().ok()?.checked_sub(1)?,
            transactions: was_alone.then(|| format!("{next}:{next}:")),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_counts_as_idle_only_after_a_seal_beside_which_nothing_ran() {
        let transactions = |before| Seal::parse(&[before, "726", "1000", "50332064"]).unwrap().transactions;
        assert_eq!(transactions("726:726:").as_deref(), Some("727:727:"));
        assert_eq!(transactions("725:725:"), None);
        assert_eq!(transactions("720:726:720"), None);
    }
}
