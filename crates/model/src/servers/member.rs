//! The servers of the control plane.

use serde::{Deserialize, Serialize};

/// Maximum number of servers. Each replicates every write, and more than seven add no practical fault tolerance.
pub const MEMBERS_MAX: usize = 7;

/// The newest format version that this binary reads. `cluster::state::format_version` lists what each version adds.
pub const FORMAT_VERSION: u32 = 13;

/// A server's addresses and disk identity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its RPC address for servers and agents, as `host:port`.
    pub link: String,
    /// Its API address, as `host:port`.
    pub http: String,
    /// The random ID of its data directory, or 0 if not yet reported. A server with a different one has lost entries
    /// that it acknowledged, and is no longer this member.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk: u64,
}

/// Returns whether a value is the default. Such fields are omitted so that older binaries can read the record.
pub fn is_default<T: Default + PartialEq>(it: &T) -> bool {
    *it == T::default()
}
