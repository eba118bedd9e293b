//! Queries about applied directories: what they may prune, which apps their secrets restart, and what has drifted.

mod drift;
mod ownership;
mod prune;

pub use drift::{AppChange, Drift};
pub use prune::{DroppedObject, KeepReason};

use crate::command::ApplyCommand;
use crate::state::State;
use imbl::OrdMap;
use model::{App, AppId, AppliedRecord, Directory, ObjectId, ObjectKind, PathId, Secret};
use std::collections::BTreeSet;
use std::sync::Arc;

/// For each object, one record per directory that applied it, least recently added first.
pub(crate) type AppliedRecords = OrdMap<ObjectId, Vec<Arc<AppliedRecord>>>;

impl State {
    /// Returns the directories that have applied anything.
    pub fn directories(&self) -> BTreeSet<&Directory> {
        self.applied_records.values().flatten().map(|it| &it.directory).collect()
    }

    /// Returns what a directory last applied to an object.
    pub fn applied_record(&self, directory: &Directory, object: &ObjectId) -> Option<&Arc<AppliedRecord>> {
        self.applied_records.get(object)?.iter().find(|it| it.directory == *directory)
    }

    /// Returns the records of a directory.
    pub fn applied_from<'a>(
        &'a self,
        directory: &'a Directory,
    ) -> impl Iterator<Item = (&'a ObjectId, &'a Arc<AppliedRecord>)> {
        let own = |all: &'a Vec<Arc<AppliedRecord>>| all.iter().find(|it| it.directory == *directory);
        self.applied_records.iter().filter_map(move |(object, all)| Some((object, own(all)?)))
    }

    /// Returns whether both states have the same records of a directory.
    pub fn has_same_records(&self, other: &Self, directory: &Directory) -> bool {
        self.applied_from(directory).eq(other.applied_from(directory))
    }

    /// Returns whether an object exists.
    pub fn has_object(&self, object: &ObjectId) -> bool {
        match object.kind {
            ObjectKind::App => self.live_app(&object.path.as_app()).is_some(),
            ObjectKind::Secret => self.secrets.contains_key(&object.path),
            ObjectKind::Policy => self.run_policies.contains_key(&object.path),
        }
    }

    /// Returns whether an app keeps running only until its deployment reaches the step that removes it.
    pub fn awaits_removal(&self, app: &App) -> bool {
        !app.removing && self.change_of(app).is_some_and(|change| change.to.is_none())
    }

    /// Returns the apps that need new instances to get the values of a directory's secrets: every user of a changed
    /// secret, and the directory's own apps that still have an older value of an unchanged one.
    pub(crate) fn renewed_by(&self, request: &ApplyCommand) -> BTreeSet<AppId> {
        if request.secrets.is_empty() {
            return BTreeSet::new();
        }
        let all: BTreeSet<&PathId> = request.secrets.iter().map(|it| &it.path).collect();
        let changed: BTreeSet<&PathId> =
            request.secrets.iter().filter(|it| it.sealed.is_some()).map(|it| &it.path).collect();
        let own: BTreeSet<&AppId> = request.deploy.apps.iter().map(|it| &it.0.id).collect();
        let needs = |app: &App, secret: &PathId| {
            // A preview that inherits the secret keeps its value, as it does when the secret is set by hand.
            let is_inherited = || !Secret::is_for(secret, &app.id) && self.base_ids(&app.id).next().is_some();
            let is_outdated = || own.contains(&app.id) && all.contains(secret) && self.outdated(app, secret).is_some();
            (changed.contains(secret) && !is_inherited()) || is_outdated()
        };
        let users =
            self.apps().filter(|app| !app.removing && app.current.spec.run.secrets.values().any(|it| needs(app, it)));
        users.map(|it| it.id.clone()).collect()
    }

    /// Returns the paths that a caller's scope must cover to submit the command.
    pub(crate) fn touched_by_apply(&self, request: &ApplyCommand) -> Vec<PathId> {
        // Unchanged secrets count too, so that only a caller who may set a value learns whether it matches.
        let defined = request.objects().filter(|it| it.kind != ObjectKind::Policy).map(|it| it.path);
        let dropped = request.prune.iter().chain(&request.forget).map(|it| it.path.clone());
        let passwords = request.deploy.passwords.iter().map(|it| it.0.clone());
        let restarted = self.renewed_by(request).into_iter().map(|it| PathId::from(&it));
        let policies = request.written_policies().map(PathId::parent);
        defined.chain(dropped).chain(passwords).chain(policies).chain(restarted).collect()
    }
}
