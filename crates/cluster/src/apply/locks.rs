//! Acquires, extends, releases and enforces locks and pins.
//!
//! Locks block only user commands. Plans, agent reports and automatic rollbacks ignore them, so a locked app still
//! recovers from failures. `docs/how-to/locks.md` lists the effect on each command.

use super::Applier;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::{LockConflict, Principal, Rejected};
use crate::event::Event;
use model::{
    AppId, Deployment, GroupSpec, LOCK_MS, LOCK_MS_MAX, LOCK_TEXT_BYTES_MAX, LOCKS_MAX, Lock, LockEnd, LockId,
    LockOptions, PathId, Version,
};
use std::sync::Arc;

impl Applier<'_> {
    pub(super) fn lock(&mut self, path: PathId, options: LockOptions) -> Result<(), Rejected> {
        if self.state.live_app(&path.as_app()).is_none() && !self.state.has_group(&path) {
            return Err(Rejected::NoPath { path });
        }
        // Locking a group would also cover other users' locks inside it, so those block it.
        let inside = self.state.lookups.locks_in(&path).filter_map(|it| self.state.lock(it));
        if let Some(lock) = inside.chain(self.state.locks_over(&path)).find(|it| self.blocks_caller(it)) {
            return Err(self.lock_rejection(&lock.path, lock));
        }
        let there = self.state.lookups.locks_at(&path).filter_map(|it| self.state.lock(it));
        let own = there.filter(|it| it.pinned.is_none()).map(Arc::clone).next();
        let n_locks = || self.state.locks.values().filter(|it| it.pinned.is_none()).count();
        if own.is_none() && n_locks() >= LOCKS_MAX {
            return Err(Rejected::TooManyLocks { max: LOCKS_MAX });
        }
        let options = LockOptions { for_ms: options.for_ms.or(Some(LOCK_MS)), ..options };
        let lock = match own {
            Some(own) => self.extended(&own, options),
            None => self.new_lock(path, None, options),
        };
        self.take_lock(lock);
        Ok(())
    }

    pub(super) fn pin(&mut self, app: &AppId, options: LockOptions) -> Result<(), Rejected> {
        let version = self.live_app(app)?.current.version;
        self.check_lock(&PathId::from(app))?;
        self.pin_at(app, version, options);
        Ok(())
    }

    pub(super) fn restore_apps(
        &mut self,
        apps: &[(AppId, Version)],
        pin: Option<&LockOptions>,
        force: bool,
    ) -> Result<(), Rejected> {
        let mut targets = Targets { cause: Cause::Rollback { repins: pin.is_some() }, ..Targets::default() };
        for (id, version) in apps {
            let app = self.live_app(id)?;
            let missing = || Rejected::NoAppVersion { app: id.clone(), version: *version };
            let mut spec = app.versions.get(version).ok_or_else(missing)?.spec.clone();
            // Keep the current instance count, which is unrelated to the reason for the rollback.
            spec.instances = app.instance_count();
            if pin.is_some() {
                self.check_lock(&PathId::from(id))?;
            }
            targets.apps.push(Target::Spec(Box::new(spec), None));
        }
        self.deploy(targets, force)?;
        if let Some(options) = pin {
            for (id, version) in apps {
                self.pin_at(id, *version, options.clone());
            }
        }
        Ok(())
    }

    pub(super) fn unlock(&mut self, id: LockId, broken: Option<String>) -> Result<(), Rejected> {
        let lock = self.state.lock(id).map(Arc::clone).ok_or(Rejected::NoLock { lock: id })?;
        let by = self.principal.display_name().to_owned();
        let how = match broken {
            _ if !self.blocks_caller(&lock) => LockEnd::Released { by },
            Some(reason) => LockEnd::Broken { by, reason: truncate_text(reason) },
            None => return Err(self.lock_rejection(&lock.path, &lock)),
        };
        self.end_lock(&lock, how);
        Ok(())
    }

    /// Releases a lock if it has expired. Returns whether it had.
    pub(super) fn expire_lock(&mut self, id: LockId) -> bool {
        let over = self.state.locks.get(&id).filter(|it| !it.is_live(self.now())).map(Arc::clone);
        if let Some(lock) = &over {
            self.end_lock(lock, LockEnd::Expired);
        }
        over.is_some()
    }

    /// Removes an app's pins. Locks stay, because their owner may be about to recreate the app.
    pub(super) fn end_pin(&mut self, app: &AppId) {
        let at = self.state.lookups.locks_at(&PathId::from(app)).filter_map(|it| self.state.locks.get(&it));
        let pins: Vec<Arc<Lock>> = at.filter(|it| it.pinned.is_some()).map(Arc::clone).collect();
        for pin in pins {
            self.end_lock(&pin, LockEnd::Gone);
        }
    }

    /// Pins automatically rolled-back apps, if configured, so that redeploying the failed version is rejected with the
    /// reason.
    pub(super) fn pin_rolled_back(&mut self, failed: &Deployment, undone: Vec<(AppId, Version)>, reason: &str) {
        if !self.state.settings.deployment_pin {
            return;
        }
        for (app, version) in undone {
            let reason = format!("deployment {} to version {} failed: {reason}", failed.id, failed.version);
            self.pin_at(&app, version, LockOptions { reason, ..LockOptions::default() });
        }
    }

    /// Returns the apps whose definition a rollback changes, with the versions restored.
    pub(super) fn rolled_back_versions(&self, failed: &Deployment, targets: &Targets) -> Vec<(AppId, Version)> {
        let redefined = targets.apps.iter().filter(|it| self.redefines(it));
        redefined.filter_map(|it| Some((it.app().clone(), failed.changes.get(it.app())?.from?))).collect()
    }

    /// Rejects changes to paths locked by other users and to the definitions of pinned apps.
    pub(super) fn check_locks(&self, targets: &Targets) -> Result<(), Rejected> {
        if self.state.locks.is_empty() {
            return Ok(());
        }
        for target in &targets.apps {
            let path = PathId::from(target.app());
            let stands_in_the_way = |it: &&Arc<Lock>| match it.pinned {
                Some(_) => {
                    self.is_user_command()
                        && !targets.cause.overrides_pins()
                        && self.redefines(target)
                        && !self.is_pin_void(target.app())
                }
                None => self.blocks_caller(it) && self.is_change(target),
            };
            if let Some(lock) = self.state.locks_over(&path).find(stands_in_the_way) {
                return Err(self.lock_rejection(&path, lock));
            }
        }
        for (path, _) in targets.groups.iter().filter(|(path, spec)| self.changes_group(path, spec.as_ref())) {
            self.check_lock(path)?;
        }
        Ok(())
    }

    /// Rejects changes to a path locked by another user.
    pub(super) fn check_lock(&self, path: &PathId) -> Result<(), Rejected> {
        let lock = self.state.locks_over(path).find(|it| self.blocks_caller(it));
        lock.map_or(Ok(()), |it| Err(self.lock_rejection(path, it)))
    }

    /// Returns whether the target does more than scale or restart.
    pub(super) fn redefines(&self, target: &Target) -> bool {
        match target {
            Target::Spec(spec, _) => self.state.live_app(&spec.id).is_none_or(|app| {
                let now = &app.current.spec;
                now.run != spec.run || now.policy != spec.policy
            }),
            Target::Removed(_) => true,
            Target::Scaled(..) | Target::Restart(_) => false,
        }
    }

    /// Returns whether a group's definition changes. Naming an existing implicit group is not a change.
    fn changes_group(&self, path: &PathId, spec: Option<&GroupSpec>) -> bool {
        let there = self.state.group(path).and_then(|it| it.current());
        let names = there.is_none() && spec == Some(&GroupSpec::default()) && self.state.has_group(path);
        there != spec && !names
    }

    const fn is_user_command(&self) -> bool {
        matches!(self.principal, Principal::User { .. })
    }

    /// Returns whether the lock belongs to a user other than the caller.
    fn blocks_caller(&self, lock: &Lock) -> bool {
        self.is_user_command() && lock.pinned.is_none() && lock.owner != self.principal.display_name()
    }

    fn lock_rejection(&self, path: &PathId, lock: &Arc<Lock>) -> Rejected {
        let until = lock.until_time(self.time(), self.now());
        Rejected::LockConflict(LockConflict { path: path.clone(), lock: Arc::clone(lock), until })
    }

    fn pin_at(&mut self, app: &AppId, version: Version, options: LockOptions) {
        self.end_pin(app);
        let lock = self.new_lock(PathId::from(app), Some(version), options);
        self.take_lock(lock);
    }

    fn new_lock(&mut self, path: PathId, pinned: Option<Version>, options: LockOptions) -> Lock {
        let ordinal = self.next_ordinal();
        Lock {
            id: LockId::derive(self.state.cluster, self.state.index, ordinal),
            path,
            pinned,
            owner: self.principal.display_name().to_owned(),
            reason: truncate_text(options.reason),
            link: truncate_text(options.link),
            since: self.time(),
            until: options.for_ms.map(|it| self.now().plus_ms(it.min(LOCK_MS_MAX))),
        }
    }

    /// Returns the lock with a new expiry. Omitted fields keep their values.
    fn extended(&mut self, lock: &Lock, options: LockOptions) -> Lock {
        let Lock { reason, link, until, .. } = self.new_lock(lock.path.clone(), lock.pinned, options);
        let or = |text: String, before: &String| if text.is_empty() { before.clone() } else { text };
        Lock { reason: or(reason, &lock.reason), link: or(link, &lock.link), until, ..lock.clone() }
    }

    fn take_lock(&mut self, lock: Lock) {
        let lock = Arc::new(lock);
        self.state.locks.insert(lock.id, Arc::clone(&lock));
        self.state.lookups.put_lock(&lock);
        self.applied.lock = Some(Arc::clone(&lock));
        self.event(Event::LockTaken { lock });
    }

    pub(super) fn end_lock(&mut self, lock: &Arc<Lock>, how: LockEnd) {
        self.state.locks.remove(&lock.id);
        self.state.lookups.remove_lock(lock);
        self.event(Event::LockEnded { lock: Arc::clone(lock), how });
    }
}

/// Truncates lock text. The API already rejects longer text, but everything in the log must be bounded.
pub(super) fn truncate_text(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(LOCK_TEXT_BYTES_MAX));
    text
}
