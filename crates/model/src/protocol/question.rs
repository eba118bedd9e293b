//! What an agent is asked over a connection of its own, and how it answers.
//!
//! The member says one [`Question`], the agent one [`Answer`] after another until it has said all, or for as long as the
//! member listens. What the connection cannot take waits at the agent: how fast a reader reads is nobody else's business.

use super::secrets::told;
use super::{Assignment, Observation};
use crate::{AppId, Clear, DataSnapshot, InstanceId, PathId, SnapshotName, Stream, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What an agent is asked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// What containers have written.
    Logs(LogQuery),
    /// What instances have used.
    Stats(StatsQuery),
    /// To run a command inside of a container; what follows are [`ToExec`] and [`FromExec`].
    Exec(ExecQuery),
    /// What an image's name stands for now, in its registry.
    Image(ImageQuery),
    /// What it remembers of containers that no assignment covers any more.
    Orphans,
    /// Something about snapshots of data.
    Data(DataQuery),
}

/// What an agent is to do with snapshots of data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataQuery {
    /// To list those in its store, and those that it is making.
    List,
    /// To take one. It is answered when that has begun; how it goes on, [`Self::List`] says.
    Take(Box<TakeData>),
    /// To remove one from its store.
    Remove(SnapshotName),
}

/// Whose data are to be taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeData {
    /// What they are called from then on.
    pub name: PathId,
    /// The time by which they are known.
    pub at: Timestamp,
    /// Whose they are.
    pub app: AppId,
    /// The instance that works with them, if any does.
    pub instance: Option<InstanceId>,
    /// Where its persistent volumes are.
    pub reservation: Option<InstanceId>,
    /// The paths of those in the container.
    pub volumes: Vec<String>,
    /// What writes the data to its output, inside of the container; the volumes themselves where there is no such command.
    pub dump: Option<String>,
    /// So many of this name are kept; older ones are removed.
    pub keep: u32,
}

/// What an agent answers to [`Question::Data`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataAnswer {
    /// One that there is, or is being made.
    Snapshot(DataSnapshot, DataState),
    /// That was all.
    End,
    /// It cannot be answered, or not be done.
    Failed {
        /// Why, for people.
        reason: String,
    },
}

/// How a snapshot of data is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataState {
    /// It is in the store.
    Kept,
    /// It is being made.
    Making,
    /// It came to nothing, for this reason.
    Failed(String),
    /// It is in the store, and lacks a part: nothing can begin with it.
    Broken(String),
}

/// A container that runs, and that no assignment covers any more, as its agent remembers it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remembered {
    /// What was ordered last.
    pub assignment: Assignment,
    /// How it is.
    pub seen: Observation,
}

/// What an agent answers to [`Question::Orphans`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OrphanAnswer {
    /// One of them.
    Remembered(Box<Remembered>),
    /// That was all.
    End,
    /// It cannot be answered.
    Failed {
        /// Why, for people.
        reason: String,
    },
}

/// An image, by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageQuery {
    /// Its name.
    pub name: String,
    /// What its registry is shown: a `config.json` of Docker's; the node's own is taken besides.
    #[serde(with = "told::one")]
    pub login: Option<Clear>,
}

/// What an agent answers to [`Question::Image`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImageAnswer {
    /// An image with this digest.
    Digest(String),
    /// That was all. Alone it says that the registry has no such image, or that the image was built on the node.
    End,
    /// The agent could not resolve the tag. Unlike [`Self::Failed`], this says nothing about other images in the registry.
    Unresolved {
        /// Why, for the user.
        reason: String,
    },
    /// The registry was not reached.
    Failed {
        /// Why, for people.
        reason: String,
    },
}

/// A command that a user runs inside of a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExecQuery {
    /// In this instance.
    pub instance: InstanceId,
    /// Of a pod: in this container; empty for an app.
    #[serde(default)]
    pub container: String,
    /// The program and its arguments.
    pub command: Vec<String>,
    /// As this user of the container, `name`, `id` or `id:group`; as the container's own where none is named.
    #[serde(default)]
    pub user: Option<String>,
    /// It has a terminal of this size.
    #[serde(default)]
    pub terminal: Option<TerminalSize>,
}

/// Whether a text can be the name of a pod's container, or none: nothing in it leads anywhere else.
pub fn is_container_name(text: &str) -> bool {
    text.bytes().all(|it| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_'))
}

/// How much a terminal shows, characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TerminalSize {
    /// Characters in a line.
    pub width: u16,
    /// Lines.
    pub height: u16,
}

impl Default for TerminalSize {
    /// What terminals have had for fifty years.
    fn default() -> Self {
        Self { width: 80, height: 24 }
    }
}

/// What a command inside of a container is told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ToExec {
    /// What it reads next.
    Input(#[serde(with = "serde_bytes")] Vec<u8>),
    /// There is nothing more to read.
    InputEnds,
    /// Its terminal has another size.
    Resize(TerminalSize),
}

/// What comes of a command inside of a container. When the member hangs up, the command is ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FromExec {
    /// The engine has taken it.
    Started,
    /// It has written something; with a terminal all is of [`Stream::Stdout`].
    Output(Stream, #[serde(with = "serde_bytes")] Vec<u8>),
    /// It goes on, and has nothing to say.
    Alive,
    /// It has ended.
    Ended {
        /// Its exit code.
        code: i64,
    },
    /// It does not run, or nobody knows how it goes on.
    Failed {
        /// Why, for people.
        reason: String,
    },
}

/// Which lines of which containers, of those that are there and of those that were.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogQuery {
    /// Of these apps and pods …
    #[serde(default)]
    pub apps: Vec<AppId>,
    /// … and of all in this group, at any depth.
    #[serde(default)]
    pub group: Option<PathId>,
    /// Of these instances only; of all where there are none.
    #[serde(default)]
    pub instances: Vec<InstanceId>,
    /// Of a pod: of this container only.
    #[serde(default)]
    pub container: Option<String>,
    /// Written at this moment or later, nanoseconds since 1970.
    #[serde(default)]
    pub since_ns: Option<u64>,
    /// Written before this moment, nanoseconds since 1970.
    #[serde(default)]
    pub until_ns: Option<u64>,
    /// No more than the last so many of them; then what comes, where it is followed.
    #[serde(default)]
    pub tail: Option<u64>,
    /// Also what comes from now on, until the member hangs up.
    #[serde(default)]
    pub follow: bool,
    /// Of one stream only.
    #[serde(default)]
    pub stream: Option<Stream>,
    /// In which this regular expression is found …
    #[serde(default)]
    pub pattern: Option<String>,
    /// … or is not.
    #[serde(default)]
    pub invert: bool,
    /// Behind these places: what was told before. `since_ns` and `tail` are for containers without one.
    #[serde(default)]
    pub after: BTreeMap<LogSource, LogPlace>,
    /// Requests a job's exact output instead of lines, where the agent has captured it. Older agents ignore this.
    #[serde(default)]
    pub exact: bool,
}

/// A container, as far as its log goes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LogSource {
    /// The instance.
    pub instance: InstanceId,
    /// The pod's container; empty for an app.
    #[serde(default)]
    pub container: String,
}

/// A place between two lines of one container's log. Only its agent can say what it means.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LogPlace {
    /// The file: when its first line was written, nanoseconds since 1970 …
    pub born_ns: u64,
    /// … and its number on the disk.
    pub inode: u64,
    /// Bytes before it in the file.
    pub offset: u64,
    /// So many lines behind it were told all the same.
    pub told: u64,
}

/// What an agent answers to [`Question::Logs`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogAnswer {
    /// Lines, in the order of their times as far as that was known.
    Lines(LogLines),
    /// That was all.
    End,
    /// It cannot be answered.
    Failed {
        /// Why, for people.
        reason: String,
    },
}

/// Some lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLines {
    /// The containers that lines are of.
    pub sources: Vec<LogFrom>,
    /// The lines.
    pub lines: Vec<LoggedLine>,
    /// Where logs were read to, where that is behind the last line that was wanted.
    #[serde(default)]
    pub places: BTreeMap<LogSource, LogPlace>,
    /// Where lines were left out that were wanted.
    #[serde(default)]
    pub skipped: Vec<LogSkipped>,
    /// All that follows was written at this moment or later, as far as the agent can say, nanoseconds since 1970.
    #[serde(default)]
    pub until_ns: u64,
    /// What had been written when it was asked has been told.
    #[serde(default)]
    pub caught_up: bool,
}

/// A container and whose it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogFrom {
    /// Its app or pod.
    pub app: AppId,
    /// The container.
    pub source: LogSource,
}

/// A line that a container wrote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedLine {
    /// Whose: an index into [`LogLines::sources`].
    pub from: u32,
    /// When the engine read it, nanoseconds since 1970.
    pub time_ns: u64,
    /// Where it was written.
    pub stream: Stream,
    /// The line, without its end.
    pub text: String,
    /// The place behind it.
    pub place: LogPlace,
    /// A chunk of exact output, in place of `text`. See [`LogQuery::exact`].
    #[serde(default, with = "serde_bytes", skip_serializing_if = "Option::is_none")]
    pub data: Option<Vec<u8>>,
    /// Whether this is the container's last chunk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub last: bool,
}

/// Lines that were left out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogSkipped {
    /// Of which container.
    pub source: LogSource,
    /// How many lines; none where nobody can say.
    pub lines: Option<u64>,
    /// Why, for people.
    pub reason: String,
}

/// From one measurement of a node's instances to the next, milliseconds. Agents measure at the multiples of it since 1970,
/// so that what several of them say can be added up.
pub const MEASURED_EVERY_MS: u64 = 5_000;

/// Agents keep so many measurements: those of an hour.
pub const MEASUREMENTS_KEPT: u64 = 720;

/// Of which instances is to be told what they used, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatsQuery {
    /// Of these apps and pods; of all where none is named.
    #[serde(default)]
    pub apps: Vec<AppId>,
    /// Of these instances only; of all where none is named.
    #[serde(default)]
    pub instances: Vec<InstanceId>,
    /// From this measurement on, counted from 1970.
    pub first: u64,
    /// So many measurements are told as one value.
    pub step: u32,
    /// So many values are told.
    pub count: u32,
}

/// What an agent answers to [`Question::Stats`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StatsAnswer {
    /// What some of the instances used.
    Used(Vec<InstanceUse>),
    /// That was all.
    End,
    /// It cannot be answered.
    Failed {
        /// Why, for people.
        reason: String,
    },
}

/// What one instance used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceUse {
    /// Which instance.
    pub instance: InstanceId,
    /// Its app or pod.
    pub app: AppId,
    /// Its number among those of its app on the node, by which Prometheus knows it; the next one gets it when it is gone.
    pub slot: Option<u32>,
    /// What it asks for, thousandths of a core.
    pub cpu_milli: u64,
    /// It may have so much memory. None: as much as there is, or nobody can say.
    pub memory_limit_bytes: Option<u64>,
    /// When it was found to have ended, milliseconds since 1970.
    pub ended_ms: Option<u64>,
    /// It ended without being told to.
    pub failed: bool,
    /// What of it cannot be measured, and why.
    #[serde(default)]
    pub missing: Vec<String>,
    /// The values, as many as were asked for; none where nothing was measured.
    pub used: Usage<Vec<Option<u64>>>,
}

/// What is measured: as counted since a container began, as used in a second, or as a row of values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Usage<T: Default> {
    /// Processor time, microseconds; in a second: millionths of a core.
    pub cpu_micro: T,
    /// Time in which something of it was ready to run and had no processor, microseconds; in a second: millionths.
    pub waiting_micro: T,
    /// Memory that cannot be taken back from it without harm. The highest, where several measurements are one value.
    pub memory_bytes: T,
    /// Processes that the kernel ended for want of memory; never in a second, but as many as there were.
    pub oom_kills: T,
    /// What came over its own network.
    pub received_bytes: T,
    /// What went over its own network.
    pub sent_bytes: T,
    /// What was read from disks.
    pub read_bytes: T,
    /// What was written to disks.
    pub written_bytes: T,
}

impl<T: Default> Usage<T> {
    /// The same of something else.
    pub fn map<U: Default>(self, mut of: impl FnMut(T) -> U) -> Usage<U> {
        Usage {
            cpu_micro: of(self.cpu_micro),
            waiting_micro: of(self.waiting_micro),
            memory_bytes: of(self.memory_bytes),
            oom_kills: of(self.oom_kills),
            received_bytes: of(self.received_bytes),
            sent_bytes: of(self.sent_bytes),
            read_bytes: of(self.read_bytes),
            written_bytes: of(self.written_bytes),
        }
    }

    /// Each with its counterpart.
    pub fn zip<U: Default>(self, other: Usage<U>) -> Usage<(T, U)> {
        Usage {
            cpu_micro: (self.cpu_micro, other.cpu_micro),
            waiting_micro: (self.waiting_micro, other.waiting_micro),
            memory_bytes: (self.memory_bytes, other.memory_bytes),
            oom_kills: (self.oom_kills, other.oom_kills),
            received_bytes: (self.received_bytes, other.received_bytes),
            sent_bytes: (self.sent_bytes, other.sent_bytes),
            read_bytes: (self.read_bytes, other.read_bytes),
            written_bytes: (self.written_bytes, other.written_bytes),
        }
    }
}
