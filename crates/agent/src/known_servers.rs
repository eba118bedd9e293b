//! The server addresses and CAs that the cluster reports. Addresses are saved, because none of the configured servers
//! may remain at the next start.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use tokio::sync::watch;

/// The cluster's last report. Empty fields are not known yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClusterInfo {
    /// Server addresses as `host:port`, by ID.
    pub(crate) servers: BTreeMap<u64, String>,
    /// The fingerprints of the trusted CAs.
    pub(crate) ca_fingerprints: Vec<String>,
}

impl ClusterInfo {
    /// Loads the saved server addresses.
    pub(crate) fn load(data_dir: &Path) -> Self {
        let members = identity::load_servers(data_dir).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot load the saved server addresses; using the configured ones");
            None
        });
        Self { servers: members.unwrap_or_default(), ca_fingerprints: Vec::new() }
    }
}

/// Saves the server addresses whenever they change.
pub(crate) async fn persist_changes(data_dir: PathBuf, mut known: watch::Receiver<ClusterInfo>) {
    let mut kept = known.borrow_and_update().servers.clone();
    while known.changed().await.is_ok() {
        let members = known.borrow_and_update().servers.clone();
        if members == kept {
            continue;
        }
        tracing::info!(?members, "server addresses changed");
        let (data_dir, new) = (data_dir.clone(), members.clone());
        let written = tokio::task::spawn_blocking(move || identity::save_servers(&data_dir, &new)).await;
        if let Ok(Err(error)) = written {
            tracing::error!(%error, "cannot save the server addresses for the next start");
        }
        kept = members;
    }
}

/// Returns the reported servers, followed by any other configured ones.
pub(crate) fn candidates(members: &BTreeMap<u64, String>, named: &[String]) -> Vec<String> {
    let others = named.iter().filter(|it| !members.values().any(|known| known == *it));
    members.values().chain(others).cloned().collect()
}
