//! The messages with which two agents copy a volume. Each connects to the leader, which relays between them.
//!
//! The sender lists its files. The receiver then runs rsync twice through the connection: for the files that have
//! changed since its last pass, and for the tree as a whole.

use super::PullRequest;
use crate::InstanceId;
use serde::{Deserialize, Serialize};

/// One agent's part in a pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyQuery {
    /// The volume on this agent's node.
    pub volume: InstanceId,
    /// [`crate::VolumeMove::generation`]. The receiver accepts no pass from before a final one that it has completed.
    pub generation: u64,
    /// No container has the source, so the copy must be exact.
    pub is_final: bool,
    pub side: CopySide,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopySide {
    Send,
    /// The receiver also pulls the images that the app needs on its node.
    Receive {
        images: Option<PullRequest>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyMessage {
    /// Some of the sender's regular files.
    Files(Vec<ListedFile>),
    /// The end of the sender's list.
    Listed(TreeSummary),
    /// The receiver asks for an rsync process.
    Connect,
    /// Output of this side's rsync process.
    Data(#[serde(with = "serde_bytes")] Vec<u8>),
    /// The end of that output.
    Closed,
    /// Sent periodically by both sides. Only the receiver's has figures.
    Progress(CopyProgress),
    /// The receiver has synced the pass to disk, and verified it if it is final.
    Done(CopyProgress),
    Failed(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedFile {
    /// Its path in the reservation's directory.
    #[serde(with = "serde_bytes")]
    pub path: Vec<u8>,
    pub bytes: u64,
    /// Changes whenever the file does. `None` if it changed too recently for that to hold.
    pub fingerprint: Option<u64>,
}

/// What two equal directory trees have in common.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TreeSummary {
    pub n_entries: u64,
    /// The sum of the hashes of every entry's path and metadata.
    pub checksum: u64,
    /// The disk space in use, which depends on the file system.
    pub allocated_bytes: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyProgress {
    /// The size of the files that this pass copies.
    pub changed_bytes: u64,
    /// The bytes received so far. Only the changed parts of a file are sent.
    pub received_bytes: u64,
}
