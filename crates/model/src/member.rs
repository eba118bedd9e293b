//! Members: the processes of the control plane.

use serde::{Deserialize, Serialize};

/// A cluster has no more members: what one writes all others write too, and more than seven outlive no more of what
/// happens to clusters.
pub const MEMBERS_MAX: usize = 7;

/// Where a member is reached, and on which disk its log is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its port for members and agents, `host:port`.
    pub link: String,
    /// Its API, `host:port`.
    pub http: String,
    /// A number that its data directory has drawn; 0 where it has not said so yet. With another one it has forgotten what
    /// it acknowledged, and is not this member any more.
    #[serde(default, skip_serializing_if = "is_none_yet")]
    pub disk: u64,
}

/// Whether a number says nothing: a field that earlier programs do not know is not written before it does.
pub fn is_none_yet<T: Default + PartialEq>(it: &T) -> bool {
    *it == T::default()
}
