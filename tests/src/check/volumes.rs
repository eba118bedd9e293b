//! Volumes: a replacement keeps its volume, an app loses a volume only for a reason, and an import that does not succeed
//! returns the old volumes. `residents` checks when volumes are destroyed.

use super::{Check, SimEvent, is_resident, n_desired, target_version};
use crate::sim::machine::AppliedEntry;
use cluster::{App, AppId, Command, Event, Goal, ImportOutcome, InstanceId, State, VolumeChange};
use std::collections::{BTreeMap, BTreeSet};

/// The format version from which these rules hold.
pub(super) const LEVEL: u32 = 11;

/// What is known about the volumes of each app.
#[derive(Default)]
pub(super) struct Volumes {
    /// The volumes that an app's instances have used since its instance count last changed.
    in_use: BTreeMap<AppId, BTreeSet<InstanceId>>,
    /// The volumes that an app's instances were using when its running import started.
    before_import: BTreeMap<AppId, BTreeSet<InstanceId>>,
}

impl Check for Volumes {
    fn name(&self) -> &'static str {
        "volumes"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Ok(applied) = &taken.result else { return Ok(()) };
        if taken.before.format_version() < LEVEL {
            return Ok(());
        }
        self.check_imports(taken)?;
        for event in &applied.events {
            if let Event::InstanceLaunched { instance } = event
                && let Some(volume) = instance.reservation
            {
                self.check_launch(taken, &instance.app, volume)?;
            }
        }
        self.forget_unused(taken);
        Ok(())
    }
}

impl Volumes {
    fn check_launch(&mut self, taken: &AppliedEntry, app: &AppId, volume: InstanceId) -> Result<(), String> {
        let in_use = self.in_use.entry(app.clone()).or_default();
        let n = desired(&taken.before, app);
        let has_enough = n == desired(&taken.after, app) && in_use.len() >= n;
        if has_enough && !in_use.contains(&volume) {
            return Err(format!("{app}: a replacement got volume {volume} instead of one of {in_use:?}"));
        }
        in_use.insert(volume);
        Ok(())
    }

    /// Forgets the volumes that an app may have stopped using.
    fn forget_unused(&mut self, taken: &AppliedEntry) {
        let state = &taken.after;
        let is_restore = matches!(
            &taken.entry.command,
            Command::ChangeVolumes { change: VolumeChange::Restore { .. } | VolumeChange::Import { .. } }
        );
        for (app, volumes) in &mut self.in_use {
            volumes.retain(|id| state.app(app).is_some_and(|it| it.reservations.contains(id)));
            let n = desired(state, app);
            if is_restore || n != desired(&taken.before, app) || volumes.len() > n {
                volumes.retain(|id| state.instances().any(|it| it.reservation == Some(*id) && it.goal == Goal::Run));
            }
        }
    }

    fn check_imports(&mut self, taken: &AppliedEntry) -> Result<(), String> {
        if let Command::ChangeVolumes { change: VolumeChange::Import { app, .. } } = &taken.entry.command {
            let running = taken.before.instances().filter(|it| it.app == *app && it.is_desired());
            self.before_import.insert(app.clone(), running.filter_map(|it| it.reservation).collect());
            // The old instances are stopped, including those that have already ended.
            self.in_use.remove(app);
        }
        let mut finished = Vec::new();
        for (id, old) in &mut self.before_import {
            // A volume is lost with its node.
            old.retain(|it| taken.after.reservation(*it).is_some());
            let app = taken.after.app(id);
            let outcome = app.map_or(Some(&ImportOutcome::Cancelled), |it| it.import.as_ref()?.outcome.as_ref());
            if let Some(lost) = old.iter().find(|it| taken.after.reservation(**it).is_some_and(|it| it.pending_removal))
                && taken.before.reservation(*lost).is_some_and(|it| !it.unused)
            {
                return Err(format!("{id}: its import destroys the old volume {lost}"));
            }
            if let Some(app) = app {
                check_outcome(&taken.after, app, outcome, old)?;
            }
            finished.extend(outcome.map(|_| id.clone()));
        }
        for app in finished {
            self.before_import.remove(&app);
        }
        Ok(())
    }
}

/// Checks that the app keeps its old volumes unless the import succeeded, and that an import succeeds only after an
/// instance has used a new volume.
fn check_outcome(
    state: &State,
    app: &App,
    outcome: Option<&ImportOutcome>,
    old: &BTreeSet<InstanceId>,
) -> Result<(), String> {
    let id = &app.id;
    if outcome == Some(&ImportOutcome::Succeeded) {
        let has_run = |it: &InstanceId| !old.contains(it) && state.reservation(*it).is_some_and(|it| !it.unused);
        let is_loaded = app.reservations.iter().any(has_run);
        return if is_loaded {
            Ok(())
        } else {
            Err(format!("{id}: its import succeeded, but no instance has started"))
        };
    }
    match old.iter().find(|it| !app.reservations.contains(*it)) {
        Some(lost) => Err(format!("{id}: its import has not succeeded, but the old volume {lost} is gone")),
        None => Ok(()),
    }
}

/// How many volumes an app needs.
fn desired(state: &State, app: &AppId) -> usize {
    let app = state.live_app(app).filter(|it| target_version(it).is_some_and(|it| is_resident(&it.spec)));
    app.map_or(0, |it| n_desired(it) as usize)
}
