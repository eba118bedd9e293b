//! Volumes whose data an app needs and does not have (`docs/how-to/disaster-recovery.md`).

use crate::{AppId, InstanceId, NodeId, Timestamp};
use serde::{Deserialize, Serialize};

/// A volume that an app waits for. The app gets no empty volume in its place until a user imports, clears or restores
/// its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingVolume {
    /// The volume that has the data, or had it.
    pub id: InstanceId,
    /// Its [`crate::Reservation::first_id`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_id: Option<InstanceId>,
    /// The node of that volume.
    pub node: NodeId,
    /// When the app began to wait.
    pub since: Timestamp,
    /// Why the app does not have it.
    pub cause: MissingCause,
    /// The running import replaces it.
    pub is_being_replaced: bool,
}

/// Why an app does not have a volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MissingCause {
    /// Its node was removed from the cluster.
    NodeRemoved,
    /// The app was removed and created again, such as with volumes of another size.
    Redefined,
    /// It belongs to an app that this one replaces under a new ID.
    Renamed {
        /// The previous ID.
        from: AppId,
    },
    /// Another app has taken it over.
    Moved {
        /// That app.
        to: AppId,
    },
    /// The cluster was restored from a backup, and cannot tell whether the app has used another volume since.
    Unconfirmed,
    /// The cluster was restored from a backup, and the app has used this volume more recently than the one on record.
    Newer,
    /// The cluster was rebuilt on new hosts.
    HostsLost,
}
