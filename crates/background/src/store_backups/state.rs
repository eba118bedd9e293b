//! Writes the cluster's state and keys to its store.

use super::destination::{CopyError, Destination, Settings};
use super::{StateProgress, StoreBackups};
use crate::runner::{RunsOn, Task};
use cluster::{State, Timestamp};
use control::{ControlPlane, Freshness, snapshot};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use store::cluster_backup::{ClusterBackup, Files, Manifest, SNAPSHOT_KEYS_FILE, STATE_FILE, SavedNode};
use store::cluster_store::{BACKUP_INTERVAL, HISTORY, LATEST};
use tokio::time::{Instant, timeout};

const RETRY_DELAY: Duration = Duration::from_secs(15);
const BACKUP_TIMEOUT: Duration = Duration::from_mins(5);

/// The history keeps this many hourly backups, and the first of each of this many days.
const HOURS_KEPT: usize = 48;
const DAYS_KEPT: usize = 30;

/// The lengths of `2026-12-24` and `2026-12-24T13`.
const DAY_CHARACTERS: usize = 10;
const HOUR_CHARACTERS: usize = 13;

/// Reads this server's keys and configuration. It blocks.
pub type ServerFiles = Arc<dyn Fn() -> io::Result<Files> + Send + Sync>;

pub struct StoreStateTask {
    control: Arc<dyn ControlPlane>,
    results: StoreBackups,
    cluster_name: String,
    server_files: ServerFiles,
    /// The settings of the last attempt, and when the next one is due.
    next: Option<(Settings, Instant)>,
    /// The name of the last backup in the history.
    last_archived: Option<String>,
}

impl Task for StoreStateTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self) {
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        let defaults = state.node_defaults();
        let Some(settings) = Settings::of(defaults).filter(|_| !defaults.is_drill) else { return };
        match &self.next {
            Some((last, due)) if *last == settings && Instant::now() < *due => return,
            Some((last, _)) if *last == settings => {}
            _ => self.last_archived = None,
        }
        // A server that has lost its quorum must not replace the new leader's backup.
        let Ok(state) = self.control.view(Freshness::Linearizable).await else { return };
        let Some(settings) = Settings::of(state.node_defaults()) else { return };
        let (started, now) = (Instant::now(), self.control.now());
        let stored = timeout(BACKUP_TIMEOUT, self.back_up(state, now)).await.unwrap_or(Err(CopyError::TimedOut));
        let (progress, due) = match stored {
            Ok(()) => (StateProgress { stored: Some(now), error: None }, started + BACKUP_INTERVAL),
            Err(error) => {
                tracing::warn!(%error, "cannot back up the cluster to its store");
                let progress = StateProgress { error: Some(error.to_string()), ..self.results.state.get(&settings) };
                (progress, Instant::now() + RETRY_DELAY)
            }
        };
        self.results.state.set(&settings, progress);
        self.next = Some((settings, due));
    }

    fn reset(&mut self) {
        self.next = None;
        self.results.state.clear();
    }
}

impl StoreStateTask {
    pub fn new(
        control: Arc<dyn ControlPlane>,
        results: StoreBackups,
        cluster_name: String,
        server_files: ServerFiles,
    ) -> Self {
        Self { control, results, cluster_name, server_files, next: None, last_archived: None }
    }

    async fn back_up(&mut self, state: Arc<State>, now: Timestamp) -> Result<(), CopyError> {
        let Destination { store, recipient, snapshot_keys, .. } =
            Destination::open(&*self.control, state.node_defaults())?;
        let (id, name, server_files) = (state.cluster(), self.cluster_name.clone(), Arc::clone(&self.server_files));
        let encode = move || {
            let mut files = server_files()?;
            files.insert(STATE_FILE.to_owned(), snapshot::write(&state, &name, env!("CARGO_PKG_VERSION"), now));
            let lines = snapshot_keys.iter().flat_map(|key| [key.expose(), b"\n"].concat());
            files.insert(SNAPSHOT_KEYS_FILE.to_owned(), lines.collect());
            ClusterBackup { manifest: manifest(&state), files }.encrypt(&recipient)
        };
        let object = tokio::task::spawn_blocking(encode).await.map_err(io::Error::from)??;
        store.put(&format!("{id}/{LATEST}"), object.as_slice(), object.len() as u64).await?;

        let (history, name) = (format!("{id}/{HISTORY}"), history_name(now));
        if self.last_archived.as_ref() == Some(&name) {
            return Ok(());
        }
        store.put(&format!("{history}/{name}"), object.as_slice(), object.len() as u64).await?;
        self.last_archived = Some(name);
        for expired in expired(&store.list(&history).await?) {
            // A bucket may forbid deletes on purpose.
            if let Err(error) = store.delete(&format!("{history}/{expired}")).await {
                tracing::warn!(%error, "cannot delete an expired backup of the cluster");
                break;
            }
        }
        Ok(())
    }
}

fn manifest(state: &State) -> Manifest {
    let nodes = state.nodes().map(|node| SavedNode {
        name: node.id().to_string(),
        address: node.description.address.clone(),
        attributes: node.description.attributes.clone(),
    });
    Manifest {
        former_ids: state.former_ids().iter().map(ToString::to_string).collect(),
        servers: state.members().values().map(|member| member.link.clone()).collect(),
        nodes: nodes.collect(),
    }
}

/// The backups of one hour share a name, so frequent elections push no older one out.
fn history_name(time: Timestamp) -> String {
    format!("{}.tar.age", &wire::time::print(time)[..HOUR_CHARACTERS])
}

/// Returns the backups to delete, given the sorted names in the history.
fn expired(names: &[String]) -> Vec<&str> {
    let is_backup = |name: &&str| name.strip_suffix(".tar.age").is_some_and(|hour| hour.len() == HOUR_CHARACTERS);
    let backups: Vec<&str> = names.iter().map(String::as_str).filter(is_backup).collect();
    let mut daily = backups.clone();
    daily.dedup_by_key(|name| name.get(..DAY_CHARACTERS).map(str::to_owned));
    let kept: BTreeSet<&str> =
        backups.iter().rev().take(HOURS_KEPT).chain(daily.iter().rev().take(DAYS_KEPT)).copied().collect();
    backups.into_iter().filter(|name| !kept.contains(name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_history_keeps_two_days_of_hours_and_a_month_of_days() {
        let mut names = vec!["notes.txt".to_owned()];
        for hour in 0..40 * 24 {
            names.push(history_name(Timestamp(hour * 3_600_000 + 1234)));
            names.sort();
            let gone: Vec<String> = expired(&names).into_iter().map(str::to_owned).collect();
            names.retain(|name| !gone.contains(name));
        }
        assert_eq!(names.len(), 28 + HOURS_KEPT + 1);
        assert_eq!(names[..2], ["1970-01-11T00.tar.age", "1970-01-12T00.tar.age"]);
        assert_eq!(names[names.len() - 2..], ["1970-02-09T23.tar.age", "notes.txt"]);
    }
}
