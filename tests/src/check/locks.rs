//! Checks that only its owner changes a locked path, that a pinned app keeps its definition, and that a released or
//! expired lock blocks nothing.

use super::{Check, SimEvent, failed_to_pull};
use crate::sim::machine::AppliedEntry;
use cluster::{
    App, AppId, Applied, Command, Event, LOCK_MS, LOCK_MS_MAX, LockEnd, LockId, LockOptions, PathId, Principal,
    Rejected, State,
};
use std::collections::{BTreeMap, BTreeSet};

/// The active locks and pins, derived from users' accepted commands.
#[derive(Default)]
pub(super) struct Locks {
    held: BTreeMap<LockId, ActiveLock>,
}

#[derive(Debug)]
struct ActiveLock {
    path: PathId,
    owner: String,
    until: Option<u64>,
    pins: bool,
}

impl ActiveLock {
    /// Returns the apps that the lock covers in either state.
    fn apps<'a>(&'a self, states: [&'a State; 2]) -> BTreeSet<&'a AppId> {
        let all = states.into_iter().flat_map(State::apps).map(|it| &it.id);
        all.filter(|it| PathId::from(*it) == self.path || self.path.contains(it.as_str())).collect()
    }
}

impl Check for Locks {
    fn name(&self) -> &'static str {
        "locks"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let now = taken.after.moment().0;
        self.held.retain(|_, it| it.until.is_none_or(|until| now < until));
        if let Ok(applied) = &taken.result {
            // Removing an app drops its pin.
            let gone = |it: &Event| if let Event::AppRemoved { app } = it { Some(PathId::from(app)) } else { None };
            let gone: Vec<PathId> = applied.events.iter().filter_map(gone).collect();
            self.held.retain(|_, it| !it.pins || !gone.contains(&it.path));
            // So does a change to an app whose pinned version cannot get its image.
            for event in &applied.events {
                let Event::LockEnded { lock, how: LockEnd::Gone } = event else { continue };
                if taken.before.app(&lock.path.as_app()).is_some_and(|app| lacks_image(&taken.before, app)) {
                    self.held.remove(&lock.id);
                }
            }
        }
        let Principal::User { name, .. } = &taken.entry.principal else { return Ok(()) };
        match &taken.result {
            Ok(applied) => {
                self.check_unchanged(name, taken)?;
                self.update_locks(name, &taken.entry.command, applied, now)
            }
            Err(Rejected::LockConflict(guard)) if !self.held.contains_key(&guard.lock.id) => {
                Err(format!("{name} was blocked from {} by a lock that is no longer active: {guard}", guard.path))
            }
            Err(_) => Ok(()),
        }
    }
}

impl Locks {
    /// Checks that the entry left locked and pinned apps unchanged.
    fn check_unchanged(&self, who: &str, taken: &AppliedEntry) -> Result<(), String> {
        let (before, after) = (&taken.before, &taken.after);
        let version = |state: &State, app: &AppId| state.live_app(app).map(|it| it.current.version);
        let definition = |state: &State, app: &AppId| {
            state.live_app(app).map(|it| (it.current.spec.run.clone(), it.current.spec.policy.clone()))
        };
        for held in self.held.values() {
            for app in held.apps([before, after]) {
                let repins =
                    matches!(&taken.entry.command, Command::RestoreApp { app: it, pin: Some(_), .. } if it == app);
                if held.pins && !repins && definition(before, app) != definition(after, app) {
                    return Err(format!(
                        "{app} is pinned, but {who} changed its definition: {:?}",
                        taken.entry.command
                    ));
                }
                if !held.pins && held.owner != who && version(before, app) != version(after, app) {
                    return Err(format!(
                        "{app} is locked by {}, but {who} changed it: {:?}",
                        held.owner, taken.entry.command
                    ));
                }
            }
        }
        Ok(())
    }

    /// Updates the set of active locks.
    fn update_locks(&mut self, who: &str, command: &Command, applied: &Applied, now: u64) -> Result<(), String> {
        let (path, options, pins) = match command {
            Command::Lock { path, options } => (path.clone(), options, false),
            Command::Pin { app, options } | Command::RestoreApp { app, pin: Some(options), .. } => {
                (PathId::from(app), options, true)
            }
            Command::Unlock { lock, broken } => {
                let was =
                    self.held.remove(lock).ok_or_else(|| format!("{who} released {lock}, which was not active"))?;
                let may = was.pins || was.owner == who || broken.is_some();
                return if may { Ok(()) } else { Err(format!("{who} broke {was:?} without a reason")) };
            }
            _ => return Ok(()),
        };
        let id = applied.lock.as_ref().ok_or_else(|| format!("the response to {who} has no lock on {path}"))?.id;
        if pins {
            self.held.retain(|_, it| !it.pins || it.path != path);
        }
        let until = until(options, pins, now);
        self.held.insert(id, ActiveLock { path, owner: who.to_owned(), until, pins });
        Ok(())
    }
}

/// Returns whether an app, or one that was deployed with it, failed to pull its image.
fn lacks_image(state: &State, app: &App) -> bool {
    let deployment = app.origins.get(&app.current.version).and_then(|origin| state.deployment(origin.deployment));
    let mut siblings = deployment.into_iter().flat_map(|it| it.changes.keys()).filter_map(|id| state.app(id));
    failed_to_pull(app) || siblings.any(|it| failed_to_pull(it))
}

/// Returns the expiry time, if any.
fn until(options: &LockOptions, pins: bool, now: u64) -> Option<u64> {
    let lasts = options.for_ms.or((!pins).then_some(LOCK_MS));
    lasts.map(|it| now + it.min(LOCK_MS_MAX))
}
