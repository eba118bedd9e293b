//! Reports a snapshot directory that the agent cannot write to, before a snapshot fails.

use super::Data;
use super::objects::READ_ONLY_FIX;
use model::NodeDescription;
use rustix::fs::{StatVfsMountFlags, statvfs};
use std::path::Path;
use std::time::Duration;
use tokio::sync::watch;

/// The entry of the node's versions that `ekiden cluster doctor` reads.
const FACT: &str = "snapshot-store";

const CHECK_INTERVAL: Duration = Duration::from_mins(1);

impl Data {
    /// Keeps the node's description current. A read-only store is not an error, because restores still work.
    pub(crate) async fn watch_store_access(self, description: watch::Sender<NodeDescription>) {
        loop {
            let location = self.inner.config.store.clone();
            let directory = location.clone();
            let check = move || !store::is_bucket(&directory) && is_read_only(Path::new(&directory));
            let is_read_only = tokio::task::spawn_blocking(check).await.unwrap_or_default();
            let has_changed = description.send_if_modified(|node| {
                if is_read_only {
                    node.versions.insert(FACT.to_owned(), "read-only".to_owned()).is_none()
                } else {
                    node.versions.remove(FACT).is_some()
                }
            });
            if has_changed && is_read_only {
                tracing::warn!(
                    store = location,
                    "the snapshot store is read-only, so snapshots will fail; {READ_ONLY_FIX}"
                );
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}

/// Returns whether a directory is, or would be created, on a read-only mount.
fn is_read_only(directory: &Path) -> bool {
    let mount = directory.ancestors().find_map(|path| statvfs(path).ok());
    mount.is_some_and(|mount| mount.f_flag.contains(StatVfsMountFlags::RDONLY))
}
