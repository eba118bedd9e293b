//! Compares the live objects with what a directory last applied.

use crate::state::State;
use model::{
    AppId, AppVersion, AppliedContent, ChangeAuthor, Directory, ObjectId, ObjectKind, PathId, Provenance, Requester,
    RunPolicy,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How an object differs from what its directory applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Drift {
    /// An app has another definition.
    App {
        /// The applied version.
        applied: Arc<AppVersion>,
        /// The retained versions since then, oldest first. The last one is current.
        changes: Vec<AppChange>,
    },
    /// A secret has a newer value.
    Secret(ChangeAuthor),
    /// A policy has other rules.
    Policy {
        /// The applied rules.
        applied: Arc<RunPolicy>,
        /// The current rules.
        current: Arc<RunPolicy>,
        /// The last change.
        author: ChangeAuthor,
    },
    /// The object was removed.
    Removed {
        /// The removal.
        author: ChangeAuthor,
        /// Whether it has been created again.
        exists: bool,
    },
}

/// A version of an app, and where it came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppChange {
    pub version: Arc<AppVersion>,
    /// Its source.
    pub provenance: Arc<Provenance>,
}

impl State {
    /// Returns the objects of a directory that have changed since it applied them.
    pub fn drift<'a>(&'a self, directory: &'a Directory) -> Vec<(&'a ObjectId, Drift)> {
        let records = self.applied_from(directory);
        records.filter_map(|(object, record)| Some((object, self.drift_of(object, &record.content)?))).collect()
    }

    /// Returns the apps that share a group with a directory's apps, and that no directory defines.
    pub fn unmanaged_apps(&self, directory: &Directory) -> Vec<&AppId> {
        let apps = self.applied_from(directory).map(|it| it.0).filter(|it| it.kind == ObjectKind::App);
        let groups: BTreeSet<PathId> = apps.map(|it| it.path.parent()).filter(|it| !it.is_root()).collect();
        let neighbors = self.apps().filter(|it| !it.removing && groups.contains(&it.id.group()));
        let own =
            neighbors.filter(|it| self.release_owner(&it.id).is_none() && !it.current.spec.is_service_with_data());
        own.map(|it| &it.id).filter(|it| !self.applied_records.contains_key(&ObjectId::app(it))).collect()
    }

    fn drift_of(&self, object: &ObjectId, content: &AppliedContent) -> Option<Drift> {
        match content {
            AppliedContent::App(applied) => {
                let app = self.live_app(&applied.spec.id).filter(|it| it.current.spec != applied.spec)?;
                let later = app.versions.range(applied.version.plus_ms(1)..).map(|(version, it)| AppChange {
                    version: Arc::clone(it),
                    provenance: app.origins.get(version).map(|it| Arc::clone(&it.provenance)).unwrap_or_default(),
                });
                Some(Drift::App { applied: Arc::clone(applied), changes: later.collect() })
            }
            AppliedContent::Secret(applied) => {
                let (at, value) = self.secret(&object.path)?.values.get_max().filter(|it| it.0 != *applied)?;
                let by = Requester { name: value.by.clone(), ..Requester::default() };
                Some(Drift::Secret(ChangeAuthor { by, at: *at }))
            }
            AppliedContent::Policy { rules, changed } => Some(Drift::Policy {
                applied: Arc::clone(rules),
                current: Arc::clone(self.run_policies.get(&object.path)?),
                author: changed.clone()?,
            }),
            AppliedContent::Removed(author) => {
                Some(Drift::Removed { author: author.clone(), exists: self.has_object(object) })
            }
        }
    }
}
