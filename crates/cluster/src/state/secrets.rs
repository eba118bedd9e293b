//! Determines which apps use which secrets, and which of their values.

use crate::state::State;
use crate::state::format_version::BACKING_SERVICES;
use model::LOGIN_NAME;
use model::protocol::Assignment;
use model::{App, AppSpec, AppVersion, Ciphertext, Instance, PathId, Secret, Version};
use std::sync::Arc;

/// The last path segment of the default registry credentials secret, used by apps that may read it and name no other.
/// Its value is a Docker `config.json`, as written by `docker login`.
pub const REGISTRY_LOGIN: &str = "docker-config";

/// A secret to deliver to an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SecretDelivery<'a> {
    /// The secret's name in the app definition.
    pub name: &'a str,
    /// The secret's path.
    pub path: &'a PathId,
    /// The encrypted value, or `None` if it no longer exists.
    pub sealed: Option<&'a Ciphertext>,
}

impl State {
    /// Returns all secrets, ordered by path.
    pub fn secrets(&self) -> impl Iterator<Item = &Arc<Secret>> {
        self.secrets.values()
    }

    /// Returns the secret at `path`.
    pub fn secret(&self, path: &PathId) -> Option<&Arc<Secret>> {
        self.secrets.get(path)
    }

    /// Returns the apps that use a secret in their desired, running or rollback version, ordered by ID.
    pub fn users_of(&self, secret: &PathId) -> Vec<&Arc<App>> {
        let group = secret.parent();
        let owner = group.as_app();
        let own = self.apps.get(&owner).into_iter().chain(owner.release_job().and_then(|it| self.apps.get(&it)));
        let previews = self.environments().filter(|it| it.base.is_some() && !group.covers(it.path.as_str()));
        let in_previews = previews.flat_map(|it| self.apps_in(&it.path)).filter(|it| !group.covers(it.id.as_str()));
        let candidates = own.chain(self.apps_in(&group)).chain(in_previews);
        candidates.filter(|it| self.live_versions(it).any(|it| it.uses_secret(secret))).collect()
    }

    /// Returns the apps to restart when a secret is set with `restart`. Excludes previews that only inherit it from
    /// their base: their copy of the data may need the old value, and they must not hold up a rotation.
    pub(crate) fn restarted_for(&self, secret: &PathId) -> Vec<&Arc<App>> {
        let inherits = |it: &App| !Secret::is_for(secret, &it.id) && self.base_ids(&it.id).next().is_some();
        self.users_of(secret).into_iter().filter(|it| !inherits(it)).collect()
    }

    /// Whether a secret is the password of a backing service.
    pub fn is_service_password(&self, secret: &PathId) -> bool {
        let service = secret.password_owner().and_then(|it| self.live_app(&it));
        self.supports(BACKING_SERVICES) && service.is_some_and(|it| it.current.spec.service_password() == Some(secret))
    }

    /// Returns when a service password that an app has was last set. Instances from before that cannot connect.
    pub(crate) fn last_rotation(&self, spec: &AppSpec) -> Version {
        let passwords = spec.run.secrets.values().filter(|it| self.is_service_password(it));
        passwords.filter_map(|it| self.secret(it)).map(|it| it.newest()).max().unwrap_or_default()
    }

    /// Returns whether an instance that started before the last rotation of a service's password may still connect.
    pub(crate) fn uses_earlier_password(&self, service: &App) -> bool {
        let Some(secret) = service.current.spec.service_password().and_then(|path| self.secret(path)) else {
            return false;
        };
        let is_earlier = |one: &Instance| one.run < secret.newest() && !one.has_ended() && !self.is_unreachable(one);
        self.restarted_for(&secret.path).into_iter().any(|app| self.kinds(&app.id).any(|(_, _, one)| is_earlier(one)))
    }

    /// Returns the version of a secret that an app's instances use, if it is not the newest.
    pub fn outdated(&self, app: &App, secret: &PathId) -> Option<Version> {
        let known = self.secret(secret).filter(|_| app.current.uses_secret(secret))?;
        known.at(app.current.run).map(|it| it.0).filter(|it| *it != known.newest())
    }

    /// Returns the secrets to send with an assignment. Empty if the instance has started or must stop.
    pub fn secrets_to_deliver<'a>(&'a self, assignment: &'a Assignment) -> impl Iterator<Item = SecretDelivery<'a>> {
        // The temporary instance of a verification is not in the state.
        let run = self.instance(assignment.instance).map(|it| it.run);
        let run = run.or_else(|| assignment.instance.is_verification().then_some(assignment.version));
        let run = run.filter(|_| !assignment.stop && !assignment.started);
        run.zip(assignment.spec.as_deref()).into_iter().flat_map(move |(run, spec)| {
            spec.run
                .secrets
                .iter()
                .map(move |(name, path)| {
                    // A service accepts only its newest password, whichever version of an app starts.
                    let is_password = self.is_service_password(path);
                    let value = self.secret(path).and_then(|it| it.at(if is_password { it.newest() } else { run }));
                    SecretDelivery { name, path, sealed: value.map(|it| &it.1.sealed) }
                })
                .chain(self.registry_login(spec))
        })
    }

    /// Returns an app's registry credentials: the secret that it names, or the nearest [`REGISTRY_LOGIN`]. Always uses
    /// the newest value, even for old versions, because registries accept no other.
    pub fn registry_login(&self, spec: &AppSpec) -> Option<SecretDelivery<'_>> {
        let named = spec.run.pull_secret.as_ref().and_then(|it| spec.run.secrets.get(it));
        let own = PathId::from(&spec.id);
        let paths = std::iter::once(own).chain(self.base_ids(&spec.id).map(|it| PathId::from(&it)));
        // The root comes last, so that a preview prefers the login of its base.
        let groups = paths.flat_map(|it| std::iter::once(it.clone()).chain(it.ancestors())).filter(|it| !it.is_root());
        let mut around = groups.chain([PathId::root()]);
        let (path, secret) = if let Some(path) = named {
            self.secrets.get_key_value(path)?
        } else {
            around.find_map(|it| self.secrets.get_key_value(&it.child(REGISTRY_LOGIN)))?
        };
        Some(SecretDelivery { name: LOGIN_NAME, path, sealed: secret.values.get_max().map(|it| &it.1.sealed) })
    }

    /// Returns an app's desired, running and rollback versions.
    pub(crate) fn live_versions<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a Arc<AppVersion>> {
        let runs = self.kinds(&app.id).map(|(kind, ..)| kind.run);
        let before = self.change_of(app).and_then(|it| it.from);
        let held = app.held.and_then(|it| it.at).or(app.gate.fallback);
        let wanted = (!app.removing).then_some(&app.current);
        runs.chain(before).chain(held).filter_map(|it| app.versions.get(&it)).chain(wanted)
    }
}
