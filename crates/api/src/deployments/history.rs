//! Writes finished deployments to the [archive](crate::shared::deployment_archive).

use crate::context::Api;
use cluster::DeploymentId;
use control::Freshness;
use std::collections::BTreeSet;
use std::time::Duration;
use wire::render;

/// Interval between checks for finished deployments.
const ARCHIVE_INTERVAL: Duration = Duration::from_secs(30);
/// How long to wait for failure diagnostics after a deployment ends.
const DIAGNOSTICS_DELAY_MS: u64 = 30_000;
/// Maximum number of archived IDs kept in memory (16 bytes each). Exceeds what the archive files can hold.
const ARCHIVED_IDS_MAX: usize = 1_000_000;

impl Api {
    /// Archives finished deployments until the API shuts down.
    pub async fn run_archiver(self) {
        let Some(archive) = self.archive.clone() else { return };
        let mut known = tokio::task::spawn_blocking(move || archive.ids()).await.unwrap_or_default();
        loop {
            tokio::select! {
                () = self.shutdown.cancelled() => return,
                () = tokio::time::sleep(ARCHIVE_INTERVAL) => self.archive_finished(&mut known).await,
            }
        }
    }

    /// Archives the finished deployments that are not in `known`.
    pub(crate) async fn archive_finished(&self, known: &mut BTreeSet<DeploymentId>) {
        let (Some(archive), Ok(state)) = (self.archive.clone(), self.control.view(Freshness::Local).await) else {
            return;
        };
        let (now, settled) = (self.control.moment(), self.control.now().0.saturating_sub(DIAGNOSTICS_DELAY_MS));
        let (mut lines, mut ids) = (String::new(), Vec::new());
        for it in
            state.deployments().filter(|it| it.ended_at.is_some_and(|it| it.0 <= settled) && !known.contains(&it.id))
        {
            lines += &serde_json::to_string(&render::deployment_report(&state, it, now)).expect("wire types serialize");
            lines.push('\n');
            ids.push(it.id);
        }
        // Prune late: a server that has just started has stale state.
        if known.len() > ARCHIVED_IDS_MAX {
            known.retain(|it| state.deployment(*it).is_some());
        }
        drop(state);
        if ids.is_empty() {
            return;
        }
        let dir = archive.journal.dir().display().to_string();
        match tokio::task::spawn_blocking(move || archive.journal.append(&lines)).await {
            Ok(Ok(())) => known.extend(ids),
            Ok(Err(error)) => tracing::warn!(%error, dir, "cannot archive finished deployments"),
            Err(_) => {}
        }
    }
}
