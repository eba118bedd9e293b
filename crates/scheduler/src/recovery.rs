//! Recovery from quorum loss: makes one server the only voter.
//!
//! This server's log becomes authoritative, including entries not known to be committed. Entries that it never received
//! are lost. Recovery appends committed entries that remove the other servers, so history stays intact and those
//! servers are rejected if they return.

use crate::log::{Dir, DirIdentity, Error as LogError, Frame, Log, LogPosition, Options, Recovered};
use crate::machine::{Payload, Stamp, StateMachine};
use crate::member::decode_conf_change;
use crate::replica::Error;
use crate::state_machine::payload;
use cluster::{Command, Member, Principal, Rejected, State, Timestamp};
use protobuf::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeType, ConfChangeV2, Entry, EntryType, HardState};
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The data of a stopped server.
pub struct StoppedServer {
    path: PathBuf,
    id: u64,
    disk: u64,
    log: Log,
    hard_state: HardState,
    last: LogPosition,
    stamp: Stamp,
    state: State,
    /// Every other server that may be a voter according to the log.
    others: BTreeSet<u64>,
}

impl StoppedServer {
    /// Reads the data directory of a stopped server.
    ///
    /// # Errors
    /// Fails without changing anything if the server is running, has no log, or is corrupt.
    pub fn read(path: &Path, cluster: &str, id: u64) -> Result<Self, Error> {
        let dir = Dir::open(path)?;
        let DirIdentity { disk, initial_members } = dir.claim(cluster, id, &[])?;
        let (log, recovered) = Log::open(Arc::new(dir), Options::default())?;
        let Recovered { hard_state, snapshot, entries } = recovered;
        let mut others: BTreeSet<u64> = initial_members.into_iter().collect();
        let (mut state, mut last) = (State::new(), LogPosition::default());
        if let Some(snapshot) = snapshot {
            state = State::restore(&snapshot.data)?;
            last = snapshot.mark;
            others.extend(snapshot.voters.iter().chain(&snapshot.learners));
        }
        let mut stamp = Stamp { time: state.time(), moment: state.moment() };
        for entry in entries {
            last = LogPosition { index: entry.index, term: entry.term };
            match entry.get_entry_type() {
                EntryType::EntryNormal if entry.data.is_empty() => {}
                EntryType::EntryNormal => {
                    let (stamped, command) = Payload::open(&entry.data)?;
                    stamp = stamped;
                    // No one is waiting for the reply.
                    let _ = StateMachine::apply(&mut state, entry.index, stamped, command)?;
                }
                EntryType::EntryConfChange => {
                    others.insert(decode_conf_change::<ConfChange>(&entry)?.node_id);
                }
                EntryType::EntryConfChangeV2 => {
                    others.extend(decode_conf_change::<ConfChangeV2>(&entry)?.changes.iter().map(|it| it.node_id));
                }
            }
        }
        others.extend(state.members().keys());
        others.remove(&id);
        if !state.members().is_empty() && !state.members().contains_key(&id) {
            return Err(Error::Removed { reason: Rejected::FormerMember { member: id }.to_string() });
        }
        Ok(Self { path: path.to_owned(), id, disk, log, hard_state, last, stamp, state, others })
    }

    /// Returns the last entry's position. The server with the highest term, then the highest index, has the most data.
    pub const fn last(&self) -> LogPosition {
        self.last
    }

    /// Returns the wall-clock time of the last command.
    pub const fn time(&self) -> Timestamp {
        self.stamp.time
    }

    /// Returns the servers that recovery would remove.
    pub const fn others(&self) -> &BTreeSet<u64> {
        &self.others
    }

    /// Returns the state with all entries applied.
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Makes this server the only member.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn force_single_member(mut self) -> Result<(), Error> {
        let mut entries = Vec::new();
        let term = self.hard_state.term.max(self.last.term) + 1;
        let mut push = |kind, data: bytes::Bytes| {
            let index = self.last.index + entries.len() as u64 + 1;
            entries.push(Entry { entry_type: kind, term, index, data, ..Entry::default() });
        };
        let own = [(ConfChangeType::AddNode, self.id)];
        let changes = own.into_iter().chain(self.others.iter().map(|it| (ConfChangeType::RemoveNode, *it)));
        for (kind, id) in changes {
            let change = ConfChange { change_type: kind, node_id: id, ..ConfChange::default() };
            let data = change.write_to_bytes().expect("a change can be encoded");
            push(EntryType::EntryConfChange, data.into());
        }
        let mut commands: Vec<Command> = Vec::new();
        if self.state.members().is_empty() {
            // The server records its addresses once it is the leader.
            let member = Member { disk: self.disk, ..Member::default() };
            commands.push(Command::AddMembers { members: BTreeMap::from([(self.id, member)]) });
        }
        let others = self.state.members().keys().filter(|it| **it != self.id);
        commands.extend(others.map(|it| Command::RemoveMember { member: *it }));
        for command in commands {
            push(EntryType::EntryNormal, payload(&Principal::Leader, &command).stamp(self.stamp));
        }
        let commit = self.last.index + entries.len() as u64;
        let hard_state = HardState { term, commit, ..HardState::default() };
        self.log.append(&Frame { hard_state: Some(hard_state), snapshot: None, entries })?;
        chown_to_dir_owner(&self.path).map_err(|source| {
            let file = self.path.display().to_string();
            LogError::Io { operation: "change the owner of the files in", file, source }.into()
        })
    }
}

/// Gives the files in `dir` to the directory's owner, so that a non-root daemon can read what root wrote.
pub(crate) fn chown_to_dir_owner(dir: &Path) -> std::io::Result<()> {
    let owner = std::fs::metadata(dir)?;
    for file in std::fs::read_dir(dir)? {
        let file = file?;
        if file.file_type()?.is_file() && file.metadata()?.uid() != owner.uid() {
            chown(file.path(), Some(owner.uid()), Some(owner.gid()))?;
        }
    }
    Ok(())
}
