//! Sets and removes secrets.

use super::Applier;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::{Principal, Rejected};
use crate::event::Event;
use crate::state::format_version::{GATEWAYS, PROJECT_PREVIEWS, TAKEOVERS};
use model::gateway::{Route, Tls, ingress};
use model::protocol::AdoptionHints;
use model::{
    AppId, AppSpec, CIPHERTEXT_BYTES_MAX, Ciphertext, PathId, SECRET_VERSIONS_KEPT, SECRETS_MAX, Secret, SecretValue,
    Version,
};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Applier<'_> {
    pub(super) fn set_secret(
        &mut self,
        path: PathId,
        sealed: Ciphertext,
        restart: bool,
        force: bool,
    ) -> Result<(), Rejected> {
        if path.is_root() {
            return Err(Rejected::NoChange);
        }
        self.check_lock(&path)?;
        let before = self.state.secrets.get(&path);
        let bytes: usize = self.state.secrets.values().map(|it| it.bytes()).sum();
        let is_one_more = before.is_none() && self.state.secrets.len() >= SECRETS_MAX;
        if is_one_more || bytes + sealed.as_bytes().len() > CIPHERTEXT_BYTES_MAX {
            return Err(Rejected::TooManySecrets);
        }
        // A service accepts only one password, so it and its apps must change together.
        let is_rotation = self.state.is_service_password(&path);
        if is_rotation && !force {
            self.check_rotation(&path)?;
        }
        let restart = restart || is_rotation;
        let users = self
            .state
            .restarted_for(&path)
            .into_iter()
            .filter(|it| restart && !it.removing && it.current.uses_secret(&path));
        let users: Vec<AppId> = users.map(|it| it.id.clone()).collect();
        let version = if users.is_empty() {
            self.new_version()
        } else {
            let mut targets = Targets::of(users.iter().cloned().map(Target::Restart).collect());
            if self.state.changed_secrets.contains(&path) {
                targets.cause = Cause::SecretRepair;
            }
            // The new value may be the fix for a failing deployment, but an interrupted rotation could lose the password.
            targets.options.takes_over = !is_rotation && self.state.supports(TAKEOVERS);
            // A job gets the new value for its next run, and does not run now.
            let is_job = |it: &AppId| self.state.live_app(it).is_some_and(|it| it.current.spec.policy.is_job());
            targets.jobs.incidental = users.into_iter().filter(is_job).collect();
            let kind = if is_rotation { model::OperationKind::Rotation } else { model::OperationKind::Deploy };
            self.deploy_for(kind, targets, force)?;
            // Use the deployment's version, so that its instances get this value.
            self.state.newest_version
        };
        self.store_secret_value(path, sealed, version);
        Ok(())
    }

    /// Sets several secrets without restarting anything.
    pub(super) fn set_secrets(&mut self, values: impl Iterator<Item = (PathId, Ciphertext)>) -> Result<(), Rejected> {
        let mut shared_version = None;
        for (path, sealed) in values {
            self.check_lock(&path)?;
            let version = *shared_version.get_or_insert_with(|| self.new_version());
            self.store_secret_value(path, sealed, version);
        }
        let bytes = || self.state.secrets.values().map(|it| it.bytes()).sum::<usize>();
        let is_over =
            shared_version.is_some() && (self.state.secrets.len() > SECRETS_MAX || bytes() > CIPHERTEXT_BYTES_MAX);
        if is_over { Err(Rejected::TooManySecrets) } else { Ok(()) }
    }

    fn store_secret_value(&mut self, path: PathId, sealed: Ciphertext, version: Version) {
        let value = Arc::new(SecretValue { sealed, by: self.principal.display_name().to_owned() });
        let before = self.state.secrets.get(&path);
        let mut secret =
            before.map_or_else(|| Secret { path: path.clone(), values: imbl::OrdMap::new() }, |it| Secret::clone(it));
        let created = secret.values.is_empty();
        self.state.changed_secrets.remove(&path);
        secret.values.insert(version, value);
        self.prune_secret_values(&mut secret);
        self.state.secrets.insert(path.clone(), Arc::new(secret));
        if self.applied.version.is_none() {
            self.applied.version = Some(version);
        }
        self.event(Event::SecretSet { path, version, created });
    }

    /// Prunes the oldest values, except those that an app still uses.
    fn prune_secret_values(&self, secret: &mut Secret) {
        let surplus = secret.values.len().saturating_sub(SECRET_VERSIONS_KEPT);
        if surplus == 0 {
            return;
        }
        let runs =
            self.state.users_of(&secret.path).into_iter().flat_map(|it| self.state.live_versions(it)).map(|it| it.run);
        let used: BTreeSet<Version> = runs.filter_map(|it| Some(secret.at(it)?.0)).collect();
        let old: Vec<Version> = secret.values.keys().take(surplus).filter(|it| !used.contains(it)).copied().collect();
        for it in old {
            secret.values.remove(&it);
        }
    }

    pub(super) fn remove_secret(&mut self, path: PathId) -> Result<(), Rejected> {
        if !self.state.secrets.contains_key(&path) {
            return Err(Rejected::NoSecret { path });
        }
        self.check_lock(&path)?;
        let has_routes = self.state.supports(GATEWAYS);
        let user = self.state.users_of(&path).first().map(|it| it.id.clone());
        if let Some(app) = user.or_else(|| self.state.route_users(&path).find(|_| has_routes).cloned()) {
            return Err(Rejected::SecretUsed { app, path });
        }
        if self.state.node_defaults.previews.users_secret() == Some(&path) {
            return Err(Rejected::InvalidDefaults(model::DefaultsError::SecretUsed(path)));
        }
        self.state.secrets.remove(&path);
        self.state.changed_secrets.remove(&path);
        self.event(Event::SecretRemoved { path });
        Ok(())
    }

    /// Records the secrets that had a newer value than the cluster's when an orphan was assigned.
    pub(super) fn note_changed_secrets(&mut self, spec: &AppSpec, hints: &AdoptionHints) {
        for path in spec.run.secrets.values() {
            let known = self.state.secret(path).map(|it| it.newest());
            if known.is_none_or(|known| hints.secrets.get(path).is_some_and(|it| *it > known)) {
                self.state.changed_secrets.insert(path.clone());
            }
        }
    }

    /// Rejects a change that would start instances with a secret's value from a backup.
    pub(super) fn check_changed_secrets(&self, targets: &Targets) -> Result<(), Rejected> {
        if self.state.changed_secrets.is_empty() || targets.cause == Cause::SecretRepair {
            return Ok(());
        }
        for target in &targets.apps {
            let stored = self.state.live_app(target.app()).map(|it| &it.current.spec);
            let starts_instances = match (target, stored) {
                (Target::Spec(spec, _), Some(stored)) => {
                    spec.instances > stored.instances || spec.run != stored.run || targets.renewed.contains(&spec.id)
                }
                (Target::Scaled(_, instances), Some(stored)) => *instances > stored.instances,
                (Target::Removed(_), _) => false,
                _ => true,
            };
            let Some(spec) = target.spec().or(stored).filter(|_| starts_instances) else { continue };
            if let Some(path) = spec.run.secrets.values().find(|it| self.state.changed_secrets.contains(*it)) {
                let fix = self.state.changed_secret_fix(path);
                return Err(Rejected::SecretChanged { app: spec.id.clone(), path: path.clone(), fix });
            }
        }
        Ok(())
    }

    /// Rejects apps that reference a missing or out-of-scope secret.
    pub(super) fn check_secrets(&self, targets: &Targets) -> Result<(), Rejected> {
        for target in &targets.apps {
            let Target::Spec(spec, _) = target else { continue };
            let routes = if self.state.supports(GATEWAYS) { ingress(spec).routes } else { Vec::new() };
            let certificates = routes.iter().filter_map(|route| match route {
                Route::Http(model::gateway::HttpRoute { tls: Tls::Secret(path), .. }) => Some(path),
                _ => None,
            });
            let users = routes.iter().filter_map(|route| route.options()?.users_secret());
            for path in spec.run.secrets.values().chain(certificates).chain(users) {
                if !self.state.secrets.contains_key(path)
                    && !targets.cause.is_catching_up()
                    && !self.state.changed_secrets.contains(path)
                {
                    return Err(Rejected::SecretMissing { app: spec.id.clone(), path: path.clone() });
                }
                if !self.may_use_secret(&spec.id, path, targets) {
                    return Err(Rejected::SecretOutOfScope { app: spec.id.clone(), path: path.clone() });
                }
            }
        }
        Ok(())
    }

    /// Whether the caller may give `secret` to `app`.
    ///
    /// A release job may use its app's secrets. An app in a preview may use the secrets of its counterpart in the base, if
    /// the caller's token covers that counterpart.
    fn may_use_secret(&self, app: &AppId, secret: &PathId, targets: &Targets) -> bool {
        if Secret::is_for(secret, app) {
            return true;
        }
        if !self.state.supports(PROJECT_PREVIEWS) {
            return false;
        }
        // Such a job has been generated from its app, which is checked as well.
        let is_generated = app.release_owner().is_some_and(|owner| {
            let mut specs = targets.apps.iter().filter_map(Target::spec);
            specs.any(|it| it.id == owner && it.release_command().is_some())
        });
        let scope = match &self.principal {
            Principal::User { token: Some(sum), .. } => self.state.token(*sum).map(|it| &it.scope),
            _ => None,
        };
        let is_inherited =
            |base: AppId| Secret::is_for(secret, &base) && scope.is_none_or(|it| it.covers(base.as_str()));
        is_generated || self.state.base_ids(app).any(is_inherited)
    }
}
