//! Has the [archive](crate::shared::archive) know how deployments end.

use crate::context::Api;
use cluster::DeploymentId;
use control::{ControlPlane, Freshness};
use std::collections::BTreeSet;
use std::time::Duration;
use wire::to_wire;

/// So often is looked at what has ended.
const LOOK: Duration = Duration::from_secs(30);
/// What an instance left behind may come so long after its deployment has failed, milliseconds.
const SETTLED_MS: u64 = 30_000;
/// Of so many is known that they are written down, 16 bytes each: more than all files have.
const KNOWN_MAX: usize = 1_000_000;

impl Api {
    /// Writes down how deployments end, until the API does.
    pub async fn keep_archive(self) {
        let Some(archive) = self.archive.clone() else { return };
        let mut known = tokio::task::spawn_blocking(move || archive.known()).await.unwrap_or_default();
        loop {
            tokio::select! {
                () = self.shutdown.cancelled() => return,
                () = tokio::time::sleep(LOOK) => self.write_down(&mut known).await,
            }
        }
    }

    /// Writes down what has ended and is not `known` to be written.
    pub(crate) async fn write_down(&self, known: &mut BTreeSet<DeploymentId>) {
        let (Some(archive), Ok(state)) = (self.archive.clone(), self.control.view(Freshness::Local).await) else {
            return;
        };
        let (now, settled) = (self.control.moment(), self.control.now().0.saturating_sub(SETTLED_MS));
        let (mut lines, mut ids) = (String::new(), Vec::new());
        for it in
            state.deployments().filter(|it| it.ended_at.is_some_and(|it| it.0 <= settled) && !known.contains(&it.id))
        {
            lines += &serde_json::to_string(&to_wire::deployment_report(&state, it, now)).expect("our own types print");
            lines.push('\n');
            ids.push(it.id);
        }
        // A member that has just begun has an old state: what is written is forgotten late.
        if known.len() > KNOWN_MAX {
            known.retain(|it| state.deployment(*it).is_some());
        }
        drop(state);
        if ids.is_empty() {
            return;
        }
        let dir = archive.journal.dir().display().to_string();
        match tokio::task::spawn_blocking(move || archive.journal.append(&lines)).await {
            Ok(Ok(())) => known.extend(ids),
            Ok(Err(error)) => tracing::warn!(%error, dir, "how deployments ended cannot be written down"),
            Err(_) => {}
        }
    }
}
