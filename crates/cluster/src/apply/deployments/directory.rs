//! Applies a directory: its policies, secrets and apps in one step, with a record of each for pruning and drift.

use crate::apply::Applier;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::{ApplyCommand, Rejected};
use crate::event::Event;
use crate::state::State;
use crate::state::directories::KeepReason;
use crate::state::format_version::{SAFE_PRUNING, SEPARATE_ENVIRONMENTS};
use model::{
    AppId, AppliedContent, AppliedRecord, ChangeAuthor, Deployment, Directory, ObjectId, ObjectKind, PathId, Secret,
    SourceFile, VersionFailure,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Records retained per object. Each copy of a directory outside Git has its own name, so they could otherwise pile up.
const RECORDS_PER_OBJECT_MAX: usize = 8;

/// How long the removal of an object stays on record if its directory is never applied again.
const REMOVAL_TTL_MS: u64 = 90 * 24 * 60 * 60 * 1000;

impl Applier<'_> {
    pub(crate) fn apply_directory(&mut self, request: &ApplyCommand) -> Result<(), Rejected> {
        if request.deploy.once.is_some_and(|it| self.state.completed_request(it).is_some()) {
            return self.apply_deploy_request(request.deploy.clone(), Vec::new());
        }
        let before = self.state.clone();
        self.apply_objects(request)?;
        self.check_ownership(&before, request)
    }

    /// Runs after the change, because only the deployment knows which definitions differ.
    fn check_ownership(&self, before: &State, request: &ApplyCommand) -> Result<(), Rejected> {
        if !self.state.supports(SEPARATE_ENVIRONMENTS) {
            return Ok(());
        }
        let changed = self.applied.events.iter().filter_map(|event| match event {
            Event::AppPut { version, .. } => Some(&version.spec.id),
            _ => None,
        });
        before.check_ownership(request, &changed.collect())
    }

    fn apply_objects(&mut self, request: &ApplyCommand) -> Result<(), Rejected> {
        self.check_preconditions(request)?;
        for secret in request.secrets.iter().filter(|it| it.sealed.is_some() && !request.deploy.force) {
            if self.state.is_service_password(&secret.path) {
                self.check_rotation(&secret.path)?;
            }
        }
        let created: BTreeSet<ObjectId> = request.objects().filter(|it| !self.state.has_object(it)).collect();
        let targets = self.additional_targets(request)?;
        for ObjectId { kind, path } in &request.prune {
            match kind {
                ObjectKind::App => {}
                ObjectKind::Secret => self.remove_secret(path.clone())?,
                ObjectKind::Policy => self.set_run_policy(path.clone(), None)?,
            }
        }
        for policy in &request.policies {
            self.set_run_policy(policy.path.clone(), Some(Box::new(policy.rules.clone())))?;
        }
        self.set_secrets(request.secrets.iter().filter_map(|it| Some((it.path.clone(), it.sealed.clone()?))))?;
        self.deploy_with(request.deploy.clone(), targets)?;
        for object in &request.prune {
            if object.kind == ObjectKind::App && self.state.supports(SAFE_PRUNING) {
                // The app may stay or return, so its record lasts as long as the deployment.
                self.pruned.insert(object.path.as_app());
            } else {
                self.forget_record(&request.directory, object);
            }
        }
        for object in &request.forget {
            self.forget_record(&request.directory, object);
        }
        self.record_objects(request, &created);
        self.expire_removals();
        Ok(())
    }

    /// Rejects a command that was prepared for another state.
    fn check_preconditions(&self, request: &ApplyCommand) -> Result<(), Rejected> {
        let changed = |path: &PathId| Err(Rejected::Changed { app: path.as_app() });
        for secret in &request.secrets {
            if self.state.secret(&secret.path).map(|it| Secret::newest(it)) != secret.before {
                return changed(&secret.path);
            }
        }
        for policy in &request.policies {
            if self.state.run_policy(&policy.path).map(AsRef::as_ref) != policy.before.as_ref() {
                return changed(&policy.path);
            }
        }
        if request.prune.is_empty() {
            return Ok(());
        }
        let dropped: BTreeMap<_, _> =
            self.state.dropped_objects(request).into_iter().map(|it| (it.object, it.kept)).collect();
        // Removing a secret that is in use fails with a more specific error.
        let is_kept = |it: &&ObjectId| !matches!(dropped.get(*it), Some(None | Some(KeepReason::InUse(_))));
        request.prune.iter().find(is_kept).map_or(Ok(()), |it| changed(&it.path))
    }

    /// Returns the removals and restarts that the deployment makes in addition to the directory's definitions.
    fn additional_targets(&self, request: &ApplyCommand) -> Result<Targets, Rejected> {
        let pruned = request.prune.iter().filter(|it| it.kind == ObjectKind::App);
        let pruned: BTreeSet<AppId> = pruned.map(|it| it.path.as_app()).collect();
        let defined: BTreeSet<&AppId> = request.deploy.apps.iter().map(|it| &it.0.id).collect();
        let removes_last = self.state.supports(SAFE_PRUNING);
        let mut targets = Targets { cause: Cause::Directory { removes_last }, ..Targets::default() };
        let dropped = self.state.dropped_objects(request).into_iter().filter(|it| it.object.kind == ObjectKind::App);
        targets.dropped = dropped.map(|it| it.object.path.as_app()).collect();
        for app in self.state.renewed_by(request).into_iter().filter(|it| !pruned.contains(it)) {
            self.check_lock(&PathId::from(&app))?;
            // A release job changes along with its app, which may drop it.
            let owner = self.state.release_owner(&app).map(|it| &it.id);
            if !defined.contains(&app) && !owner.is_some_and(|it| defined.contains(it) || pruned.contains(it)) {
                // A job gets the new value for its next run, and does not run now.
                if self.state.app(&app).is_some_and(|it| it.is_job()) {
                    targets.jobs.incidental.insert(app.clone());
                }
                targets.apps.push(Target::Restart(app.clone()));
            }
            targets.renewed.insert(app);
        }
        targets.apps.extend(pruned.into_iter().map(Target::Removed));
        Ok(targets)
    }

    fn record_objects(&mut self, request: &ApplyCommand, created: &BTreeSet<ObjectId>) {
        let files = request.files.iter().flat_map(|(file, objects)| objects.iter().map(move |it| (it, file)));
        let files: BTreeMap<&ObjectId, &SourceFile> = files.collect();
        for object in request.objects() {
            let Some(content) = self.content_of(&object) else { continue };
            let was_owned = self.state.applied_record(&request.directory, &object).is_some_and(|it| it.owned);
            let is_foreign = || !self.state.foreign_records(request, &object).is_empty();
            let adopts = request.adopt && !(self.state.supports(SEPARATE_ENVIRONMENTS) && is_foreign());
            let record = Arc::new(AppliedRecord {
                directory: request.directory.clone(),
                file: files.get(&object).copied().cloned().unwrap_or_default(),
                owned: was_owned || adopts || created.contains(&object),
                content,
            });
            let records = self.state.applied_records.entry(object).or_default();
            records.retain(|it| !adopts || it.directory == request.directory);
            match records.iter_mut().find(|it| it.directory == request.directory) {
                Some(own) => *own = record,
                None => records.push(record),
            }
            if records.len() > RECORDS_PER_OBJECT_MAX {
                records.remove(records.iter().position(|it| !it.owned).unwrap_or(0));
            }
        }
    }

    /// Returns an object's current content. A release job has none, because it comes and goes with its app.
    fn content_of(&self, ObjectId { kind, path }: &ObjectId) -> Option<AppliedContent> {
        Some(match kind {
            ObjectKind::App => {
                let app =
                    self.state.live_app(&path.as_app()).filter(|it| self.state.release_owner(&it.id).is_none())?;
                AppliedContent::App(Arc::clone(&app.current))
            }
            ObjectKind::Secret => AppliedContent::Secret(self.state.secret(path)?.newest()),
            ObjectKind::Policy => {
                AppliedContent::Policy { rules: Arc::clone(self.state.run_policies.get(path)?), changed: None }
            }
        })
    }

    /// Drops a directory's record. Its ownership passes to another directory that defines the object, so that an object
    /// can move between directories.
    fn forget_record(&mut self, directory: &Directory, object: &ObjectId) {
        let Some(records) = self.state.applied_records.get_mut(object) else { return };
        let was_owned = records.iter().any(|it| it.directory == *directory && it.owned);
        records.retain(|it| it.directory != *directory);
        let heir = records.iter_mut().rfind(|it| was_owned && !matches!(it.content, AppliedContent::Removed(_)));
        if let Some(heir) = heir {
            Arc::make_mut(heir).owned = true;
        }
        if records.is_empty() {
            self.state.applied_records.remove(object);
        }
    }

    /// Drops the records of the apps that an ended deployment has pruned for good.
    pub(crate) fn forget_pruned_apps(&mut self, deployment: &Deployment) {
        let is_undone = deployment.outcome.as_ref().and_then(VersionFailure::of) == Some(VersionFailure::RolledBack);
        if !self.state.supports(SAFE_PRUNING) || is_undone {
            return;
        }
        for (app, _) in deployment.changes.iter().filter(|(_, change)| change.to.is_none()) {
            let object = ObjectId::app(app);
            if self.state.is_pruned(&object) {
                self.state.applied_records.remove(&object);
            }
        }
    }

    fn expire_removals(&mut self) {
        let now = self.time();
        let is_expired = |it: &AppliedRecord| matches!(&it.content, AppliedContent::Removed(author) if author.at.plus_ms(REMOVAL_TTL_MS) <= now);
        for (object, records) in &self.state.applied_records.clone() {
            for record in records.iter().filter(|it| is_expired(it)) {
                self.forget_record(&record.directory, object);
            }
        }
    }

    /// Records who removed an applied object or changed an applied policy in this entry. Nothing else retains that.
    pub(crate) fn record_drift_authors(&mut self) {
        if self.state.applied_records.is_empty() {
            return;
        }
        let mut objects = Vec::new();
        for event in &self.applied.events {
            match event {
                Event::DeploymentStarted { deployment } => {
                    let removed =
                        deployment.changes.iter().filter(|it| it.1.to.is_none() && !self.pruned.contains(it.0));
                    objects.extend(removed.map(|it| ObjectId::app(it.0)));
                }
                Event::SecretRemoved { path } => objects.push(ObjectId::secret(path)),
                Event::RunPolicyChanged { path, .. } => objects.push(ObjectId::policy(path)),
                _ => {}
            }
        }
        for object in objects {
            self.record_author(&object);
        }
    }

    fn record_author(&mut self, object: &ObjectId) {
        let author = ChangeAuthor { by: self.principal.requester(), at: self.time() };
        let exists = self.state.has_object(object);
        let policy = self.state.run_policies.get(&object.path).map(Arc::clone);
        for record in self.state.applied_records.get_mut(object).into_iter().flatten().map(Arc::make_mut) {
            match &mut record.content {
                AppliedContent::Removed(_) => {}
                _ if !exists => (record.owned, record.content) = (false, AppliedContent::Removed(author.clone())),
                AppliedContent::Policy { rules, changed } => {
                    *changed = (policy.as_ref() != Some(rules)).then(|| author.clone());
                }
                AppliedContent::App(_) | AppliedContent::Secret(_) => {}
            }
        }
    }
}
