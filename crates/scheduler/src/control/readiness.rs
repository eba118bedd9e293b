//! Delays requests until a new leader has enabled the format version and written the settings that they depend on.

use super::{BOOTSTRAP_TIMEOUT, Control};
use crate::replica::ReplicaState;
use cluster::state::format_version::writable_settings;
use cluster::{Rejected, State};
use std::sync::Arc;

impl Control {
    /// Waits for `format_version`, giving the servers of a new cluster time to announce what they support.
    pub(super) async fn wait_for_format_version(&self, format_version: u32) -> Result<(), Rejected> {
        let mut watch = self.inner.replica.watch();
        let all_said = |it: &State| {
            it.format_version() >= format_version
                || (it.is_announced() && it.format_upgrade(it.members().keys().copied()).is_none())
        };
        let _ = tokio::time::timeout(BOOTSTRAP_TIMEOUT, watch.wait_for(|it| all_said(&it.view))).await;
        if self.local().format_version() < format_version { Err(Rejected::FormatNotEnabled) } else { Ok(()) }
    }

    /// On the leader, waits until the state has the configured settings, so that no request is handled with the
    /// defaults or with those of the previous leader. A leader with a full disk cannot write them and does not wait.
    pub(super) async fn wait_for_settings(&self) {
        let is_ready = |it: &ReplicaState<Arc<State>>| {
            !it.status.leading
                || *it.view.settings() == writable_settings(&self.inner.settings, it.view.format_version())
        };
        let mut watch = self.inner.replica.watch();
        if !is_ready(&watch.borrow()) && !self.inner.replica.is_full() {
            let _ = tokio::time::timeout(BOOTSTRAP_TIMEOUT, watch.wait_for(is_ready)).await;
        }
    }
}
