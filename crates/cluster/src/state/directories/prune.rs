//! Decides which of the objects that a directory no longer defines it may remove.

use crate::command::ApplyCommand;
use crate::state::State;
use model::{AppId, AppliedContent, AppliedRecord, Directory, ObjectId, ObjectKind, PathId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// An object that a directory applied earlier and no longer defines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DroppedObject {
    /// The object.
    pub object: ObjectId,
    /// The file that defined it.
    pub file: String,
    /// Why it cannot be pruned, or `None` if it can.
    pub kept: Option<KeepReason>,
}

/// Why pruning does not remove an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeepReason {
    /// It no longer exists.
    Gone,
    /// The directory did not create it.
    NotOwned,
    /// Another directory defines it too.
    Shared(Directory),
    /// It is a backing service with data, or the password of one.
    Service,
    /// The files of its project now name another project. They may come from another branch, or have a typo.
    OtherProject(PathId),
    /// The directory defines no app at all, which more likely means that files are missing.
    NoApps,
    /// It is an app with volumes.
    Data,
    /// It is a secret that this app uses, or would use after a rollback.
    InUse(AppId),
}

impl KeepReason {
    /// Returns whether no later apply can remove the object either, so that the directory stops tracking it.
    pub const fn is_final(&self) -> bool {
        matches!(self, Self::Gone | Self::NotOwned | Self::Shared(_) | Self::Service)
    }
}

impl State {
    /// Returns the objects that the command's directory applied earlier and no longer defines.
    pub fn dropped_objects(&self, order: &ApplyCommand) -> Vec<DroppedObject> {
        let defined: BTreeSet<ObjectId> = order.objects().collect();
        let dropped: Vec<_> = self.applied_from(&order.directory).filter(|it| !defined.contains(it.0)).collect();
        let replaced = replaced_projects(order, dropped.iter().map(|it| it.1));
        let describe = |(object, record): (&ObjectId, &Arc<AppliedRecord>)| {
            let other_project = || {
                let mut around = std::iter::once(object.path.clone()).chain(object.path.ancestors());
                around.find(|it| replaced.contains(it)).map(KeepReason::OtherProject)
            };
            let kept = self.final_reason(object, record).or_else(other_project);
            let kept = kept.or_else(|| self.temporary_reason(object, order));
            DroppedObject { object: object.clone(), file: record.file.name.clone(), kept }
        };
        dropped.into_iter().map(describe).collect()
    }

    fn final_reason(&self, object: &ObjectId, record: &AppliedRecord) -> Option<KeepReason> {
        if !self.has_object(object) {
            return Some(KeepReason::Gone);
        }
        let mut all = self.applied_records.get(object).into_iter().flatten();
        let other =
            all.find(|it| it.directory != record.directory && !matches!(it.content, AppliedContent::Removed(_)));
        if let Some(other) = other {
            return Some(KeepReason::Shared(other.directory.clone()));
        }
        if !record.owned {
            return Some(KeepReason::NotOwned);
        }
        let is_service = match object.kind {
            ObjectKind::App => self.app(&object.path.as_app()).is_some_and(|it| it.current.spec.is_service_with_data()),
            ObjectKind::Secret => self.is_service_password(&object.path),
            ObjectKind::Policy => false,
        };
        is_service.then_some(KeepReason::Service)
    }

    fn temporary_reason(&self, object: &ObjectId, order: &ApplyCommand) -> Option<KeepReason> {
        match object.kind {
            ObjectKind::App if order.deploy.apps.is_empty() => Some(KeepReason::NoApps),
            ObjectKind::App => {
                let app = self.app(&object.path.as_app())?;
                let has_data = app.current.spec.is_resident() || !app.reservations.is_empty();
                (has_data && !order.destroy_data).then_some(KeepReason::Data)
            }
            ObjectKind::Secret => {
                let user = self.users_of(&object.path).first().map(|it| it.id.clone());
                user.or_else(|| self.certificate_users(&object.path).next().cloned()).map(KeepReason::InUse)
            }
            ObjectKind::Policy => None,
        }
    }
}

/// Returns the projects that no file has any more, although one of their files still exists with another project.
fn replaced_projects<'a>(
    order: &ApplyCommand,
    dropped: impl Iterator<Item = &'a Arc<AppliedRecord>>,
) -> BTreeSet<&'a PathId> {
    let files = order.files.iter().filter_map(|(file, _)| Some((file.name.as_str(), file.project.as_ref()?)));
    let by_file: BTreeMap<&str, &PathId> = files.collect();
    let projects: BTreeSet<&PathId> = by_file.values().copied().collect();
    let in_existing_files = dropped.filter(|it| by_file.contains_key(it.file.name.as_str()));
    in_existing_files.filter_map(|it| it.file.project.as_ref()).filter(|it| !projects.contains(it)).collect()
}
