//! Keeps an apply from changing what belongs to another environment or directory.
//!
//! Environments are compared by name across directories, because a directory's name is as easy to get wrong as its
//! environment.

use crate::command::{ApplyCommand, Rejected};
use crate::rejected::ForeignObject;
use crate::state::State;
use model::{App, AppId, AppliedContent, AppliedRecord, Directory, ObjectId, ObjectKind, PathId, Secret, SourceFile};
use std::collections::BTreeSet;

impl State {
    /// Rejects an apply that changes objects of others. `changed` has the apps to which it gives a new version.
    pub(crate) fn check_ownership(&self, request: &ApplyCommand, changed: &BTreeSet<&AppId>) -> Result<(), Rejected> {
        let defined: BTreeSet<&AppId> = request.deploy.apps.iter().map(|it| &it.0.id).collect();
        let reject = |object: ObjectId, owner: &str| {
            let (owner, applied) = (owner.to_owned(), request.directory.environment.clone());
            Err(Rejected::OtherEnvironment(Box::new(ForeignObject { object, owner, applied })))
        };
        let secrets = request.secrets.iter().filter(|it| it.sealed.is_some() && it.before.is_some());
        for secret in secrets {
            let object = ObjectId::secret(&secret.path);
            let owner = self.other_environment_with(request, &object);
            if let Some(owner) = owner.or_else(|| self.other_environment_using(request, &secret.path, &defined)) {
                return reject(object, owner);
            }
            self.check_secrets_file(request, &object)?;
        }
        for policy in request.policies.iter().filter(|it| it.is_change()) {
            let object = ObjectId::policy(&policy.path);
            if let Some(owner) = self.other_environment_with(request, &object) {
                return reject(object, owner);
            }
        }
        let new = request.deploy.apps.iter().map(|it| &it.0).filter(|spec| self.live_app(&spec.id).is_none());
        for secret in new.flat_map(|spec| spec.run.secrets.values()) {
            if let Some(owner) = self.forgotten_environment(request, secret) {
                return reject(ObjectId::secret(secret), owner);
            }
        }
        for app in defined.intersection(changed).filter_map(|id| self.live_app(id)) {
            let object = ObjectId::app(&app.id);
            let deployed_for = self.deployed_environment(app).filter(|name| !request.may_change(name));
            if let Some(owner) = self.other_environment_with(request, &object).or(deployed_for) {
                return reject(object, owner);
            }
            self.check_service_owner(request, app, &defined)?;
        }
        match self.repeated_environment(request) {
            Some((object, owner)) => reject(object, owner),
            None => Ok(()),
        }
    }

    /// Returns an environment that a directory's first apply without one would repeat, and an object of both.
    ///
    /// The two may share some apps, from files without `environments`, as long as each has one of its own.
    fn repeated_environment(&self, request: &ApplyCommand) -> Option<(ObjectId, &str)> {
        let own = &request.directory;
        if !own.environment.is_empty() || self.applied_from(own).next().is_some() {
            return None;
        }
        let defined: BTreeSet<&AppId> = request.deploy.apps.iter().map(|it| &it.0.id).collect();
        let objects: Vec<ObjectId> =
            request.objects().filter(|it| defined.is_empty() || it.kind == ObjectKind::App).collect();
        let mut others = self.directories();
        others.retain(|other| other.name == own.name && !request.may_change(&other.environment));
        others.into_iter().find_map(|other| {
            let is_shared = |object: &&ObjectId| self.live_records(object).any(|record| record.directory == *other);
            let shared = objects.iter().find(is_shared)?;
            let adds_nothing = objects.iter().all(|object| is_shared(&object));
            let has_all_its_apps = self.apps_from(other).all(|app| defined.contains(&app));
            (adds_nothing || has_all_its_apps).then(|| (shared.clone(), other.environment.as_str()))
        })
    }

    /// Returns the records of an object in environments that the command may not change.
    pub(crate) fn foreign_records(&self, request: &ApplyCommand, object: &ObjectId) -> Vec<&AppliedRecord> {
        let mut foreign = Vec::new();
        let mut is_after_own = false;
        for record in self.live_records(object) {
            let environment = &record.directory.environment;
            is_after_own |= *environment == request.directory.environment;
            // An apply that forgot its environment and changed nothing must not lock out the one that came first.
            let is_stray = is_after_own && environment.is_empty();
            if !request.may_change(environment) && !is_stray {
                foreign.push(record);
            }
        }
        foreign
    }

    /// Returns another environment that has applied the object.
    ///
    /// All environments apply the shared files, so one does not count if all its apps are out of the object's reach.
    fn other_environment_with(&self, request: &ApplyCommand, object: &ObjectId) -> Option<&str> {
        let concerns = |app: &AppId| match object.kind {
            ObjectKind::App => false,
            ObjectKind::Secret => Secret::is_for(&object.path, app),
            ObjectKind::Policy => object.path.covers(app.as_str()),
        };
        let is_bystander = |other: &Directory| {
            let its_apps: Vec<AppId> = self.apps_from(other).collect();
            let has_other_apps_only = !its_apps.is_empty() && !its_apps.iter().any(concerns);
            has_other_apps_only && request.deploy.apps.iter().any(|it| concerns(&it.0.id))
        };
        let mut directories = self.foreign_records(request, object).into_iter().map(|record| &record.directory);
        directories.find(|it| !is_bystander(it)).map(|it| it.environment.as_str())
    }

    /// Returns another environment with an app that a new value of the secret would restart.
    ///
    /// A directory without environments, such as one for shared credentials, may serve those of other directories.
    fn other_environment_using(
        &self,
        request: &ApplyCommand,
        secret: &PathId,
        defined: &BTreeSet<&AppId>,
    ) -> Option<&str> {
        let own = &request.directory;
        let is_peer = |other: &&Directory| {
            other.name == own.name || (!other.environment.is_empty() && !own.environment.is_empty())
        };
        let users = self.restarted_for(secret).into_iter();
        users.filter(|app| !app.removing && !defined.contains(&app.id)).find_map(|app| {
            let records = self.foreign_records(request, &ObjectId::app(&app.id));
            let applied_by = records.into_iter().map(|record| &record.directory).find(is_peer);
            let deployed_for = self.deployed_environment(app);
            let deployed_for = deployed_for.filter(|name| !own.environment.is_empty() && !request.may_change(name));
            applied_by.map(|it| it.environment.as_str()).or(deployed_for)
        })
    }

    /// Returns the environment of the same directory that provides a secret, if the command has neither.
    fn forgotten_environment(&self, request: &ApplyCommand, secret: &PathId) -> Option<&str> {
        if !request.directory.environment.is_empty() || request.secrets.iter().any(|it| it.path == *secret) {
            return None;
        }
        let records = self.foreign_records(request, &ObjectId::secret(secret)).into_iter();
        records.map(|it| &it.directory).find(|it| it.name == request.directory.name).map(|it| it.environment.as_str())
    }

    /// Returns the environment for which an app that no directory defines was last deployed.
    fn deployed_environment<'a>(&self, app: &'a App) -> Option<&'a str> {
        if self.live_records(&ObjectId::app(&app.id)).next().is_some() || self.release_owner(&app.id).is_some() {
            return None;
        }
        app.origins.values().rev().map(|it| it.provenance.environment.as_str()).find(|name| !name.is_empty())
    }

    /// Rejects a new value from a shared file if the environment's own file, which had the secret, has disappeared.
    fn check_secrets_file(&self, request: &ApplyCommand, secret: &ObjectId) -> Result<(), Rejected> {
        let environment = &request.directory.environment;
        let own_name = format!("secrets.{environment}.enc.yaml");
        let is_own = |file: &SourceFile| file.name.ends_with(&own_name);
        let mut records = self.live_records(secret).filter(|it| it.directory.environment == *environment);
        let record = match self.applied_record(&request.directory, secret) {
            Some(own) => Some(&**own),
            None => records.find(|it| is_own(&it.file)),
        };
        let Some(before) = record.map(|it| &it.file).filter(|it| is_own(it)) else { return Ok(()) };
        let replaces_it = |(file, objects): &(SourceFile, Vec<ObjectId>)| {
            file.name == before.name || (is_own(file) && objects.contains(secret))
        };
        if request.files.iter().any(replaces_it) {
            return Ok(());
        }
        Err(Rejected::SecretsFileMissing { path: secret.path.clone(), file: before.name.clone() })
    }

    /// Rejects new settings for a service if the directory that owns it has other apps that use it. A copy of that
    /// directory defines the same apps, and may change it.
    fn check_service_owner(
        &self,
        request: &ApplyCommand,
        app: &App,
        defined: &BTreeSet<&AppId>,
    ) -> Result<(), Rejected> {
        let service = &app.current.spec;
        if request.adopt || service.backing_service().is_none() {
            return Ok(());
        }
        let owner = self.live_records(&ObjectId::app(&app.id)).find(|record| record.owned).map(|it| &it.directory);
        let Some(owner) = owner.filter(|it| it.name != request.directory.name) else { return Ok(()) };
        let uses_it = |id: &AppId| self.live_app(id).is_some_and(|user| user.current.spec.uses_service(service));
        let users: Vec<AppId> = self.apps_from(owner).filter(uses_it).collect();
        if users.is_empty() || users.iter().any(|user| defined.contains(user)) {
            return Ok(());
        }
        Err(Rejected::ForeignService { app: app.id.clone(), directory: owner.name.clone() })
    }

    fn live_records(&self, object: &ObjectId) -> impl Iterator<Item = &AppliedRecord> + use<'_> {
        let records = self.applied_records.get(object).into_iter().flatten();
        records.map(|it| &**it).filter(|it| !matches!(it.content, AppliedContent::Removed(_)))
    }

    fn apps_from<'a>(&'a self, directory: &'a Directory) -> impl Iterator<Item = AppId> {
        let apps = self.applied_from(directory).filter(|(_, record)| matches!(record.content, AppliedContent::App(_)));
        apps.map(|(object, _)| object.path.as_app())
    }
}
