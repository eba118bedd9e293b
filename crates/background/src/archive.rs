//! Writes finished deployments to the [`Archive`].

mod files;

pub use files::Archive;

use crate::runner::{RunsOn, Task};
use cluster::DeploymentId;
use control::{ControlPlane, Freshness};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long to wait for failure diagnostics after a deployment ends.
const DIAGNOSTICS_DELAY_MS: u64 = 30_000;
/// Maximum number of archived IDs kept in memory (16 bytes each). Exceeds what the archive files can hold.
const ARCHIVED_IDS_MAX: usize = 1_000_000;

pub struct Archiver {
    control: Arc<dyn ControlPlane>,
    archive: Archive,
    /// The archived deployments. `None` until the files have been read.
    known: Option<BTreeSet<DeploymentId>>,
}

impl Task for Archiver {
    const RUNS_ON: RunsOn = RunsOn::EveryServer;
    const INTERVAL: Duration = Duration::from_secs(30);

    async fn run(&mut self) {
        if let Some(mut known) = self.known.take() {
            self.archive_finished(&mut known).await;
            self.known = Some(known);
        } else {
            // The first run archives nothing, because a server that has just started has stale state.
            let archive = self.archive.clone();
            self.known = Some(tokio::task::spawn_blocking(move || archive.ids()).await.unwrap_or_default());
        }
    }
}

impl Archiver {
    pub fn new(control: Arc<dyn ControlPlane>, archive: Archive) -> Self {
        Self { control, archive, known: None }
    }

    /// Archives the finished deployments that are not in `known`.
    async fn archive_finished(&self, known: &mut BTreeSet<DeploymentId>) {
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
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
        let archive = self.archive.clone();
        let dir = archive.journal.dir().display().to_string();
        match tokio::task::spawn_blocking(move || archive.journal.append(&lines)).await {
            Ok(Ok(())) => known.extend(ids),
            Ok(Err(error)) => tracing::warn!(%error, dir, "cannot archive finished deployments"),
            Err(_) => {}
        }
    }
}
