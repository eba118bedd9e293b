//! Decides which of the objects that a directory no longer defines it may remove.

use crate::command::ApplyCommand;
use crate::state::State;
use crate::state::format_version::SAFE_PRUNING;
use model::{AppId, AppliedContent, AppliedRecord, Directory, ObjectId, ObjectKind, PathId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// An object that a directory applied earlier and no longer defines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DroppedObject {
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
    /// The files of its project now name another project, or none. They may come from another branch, or have a typo.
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
    pub fn dropped_objects(&self, request: &ApplyCommand) -> Vec<DroppedObject> {
        let defined: BTreeSet<ObjectId> = request.objects().collect();
        let dropped = self.applied_from(&request.directory).filter(|it| !defined.contains(it.0));
        let dropped: Vec<_> = dropped.filter(|it| !self.is_being_pruned(it.0)).collect();
        let is_strict = self.supports(SAFE_PRUNING);
        let files = request.files.iter().map(|(file, _)| (file.name.as_str(), file.project.as_ref()));
        let projects: Projects<'_> = files.filter(|(_, project)| is_strict || project.is_some()).collect();
        let replaced = replaced_projects(&projects, dropped.iter().map(|it| it.1));
        let describe = |(object, record): (&ObjectId, &Arc<AppliedRecord>)| {
            let other_project = || {
                let mut around = std::iter::once(object.path.clone()).chain(object.path.ancestors());
                let left_by_file = record.file.project.clone().filter(|before| {
                    is_strict && projects.get(record.file.name.as_str()).is_some_and(|now| *now != Some(before))
                });
                around.find(|it| replaced.contains(it)).or(left_by_file).map(KeepReason::OtherProject)
            };
            let kept = self.final_reason(object, record).or_else(other_project);
            let kept = kept.or_else(|| self.temporary_reason(object, request));
            DroppedObject { object: object.clone(), file: record.file.name.clone(), kept }
        };
        dropped.into_iter().map(describe).collect()
    }

    /// Returns whether a directory has pruned an app and still has its record. Other removals are marked in the record.
    pub(crate) fn is_pruned(&self, object: &ObjectId) -> bool {
        let mut records = self.applied_records.get(object).into_iter().flatten();
        !self.has_object(object) && records.any(|it| matches!(it.content, AppliedContent::App(_)))
    }

    /// Returns whether a rollback could still bring a pruned app back.
    fn is_being_pruned(&self, object: &ObjectId) -> bool {
        self.supports(SAFE_PRUNING)
            && self.is_pruned(object)
            && self.active_deployments().any(|it| it.changes.contains_key(&object.path.as_app()))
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

    fn temporary_reason(&self, object: &ObjectId, request: &ApplyCommand) -> Option<KeepReason> {
        match object.kind {
            ObjectKind::App if request.deploy.apps.is_empty() => Some(KeepReason::NoApps),
            ObjectKind::App => {
                let app = self.app(&object.path.as_app())?;
                let has_data = app.current.spec.is_resident() || !app.reservations.is_empty();
                (has_data && !request.destroy_data).then_some(KeepReason::Data)
            }
            ObjectKind::Secret => {
                let user = self.users_of(&object.path).first().map(|it| it.id.clone());
                user.or_else(|| self.route_users(&object.path).next().cloned()).map(KeepReason::InUse)
            }
            ObjectKind::Policy => None,
        }
    }
}

/// The `project` of each file, by the file's name.
type Projects<'a> = BTreeMap<&'a str, Option<&'a PathId>>;

/// Returns the projects that no file has any more, although one of their files still exists.
fn replaced_projects<'a>(
    by_file: &Projects<'_>,
    dropped: impl Iterator<Item = &'a Arc<AppliedRecord>>,
) -> BTreeSet<&'a PathId> {
    let projects: BTreeSet<&PathId> = by_file.values().copied().flatten().collect();
    let in_existing_files = dropped.filter(|it| by_file.contains_key(it.file.name.as_str()));
    in_existing_files.filter_map(|it| it.file.project.as_ref()).filter(|it| !projects.contains(it)).collect()
}
