//! Who has which secret, and which of its values.

use crate::state::State;
use model::LOGIN_NAME;
use model::protocol::Assignment;
use model::{App, AppSpec, AppVersion, PathId, Sealed, Secret, Version};
use std::sync::Arc;

/// The last part of the path of a secret that registries are shown, for all apps that may have it and name no other one: a
/// `config.json` of Docker's, as `docker login` writes it.
pub const REGISTRY_LOGIN: &str = "docker-config";

/// What an instance is to be given of a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Due<'a> {
    /// By which name its app knows it.
    pub name: &'a str,
    /// Which secret.
    pub path: &'a PathId,
    /// Its value; absent: there is none any more.
    pub sealed: Option<&'a Sealed>,
}

impl State {
    /// Every secret, by path.
    pub fn secrets(&self) -> impl Iterator<Item = &Arc<Secret>> {
        self.secrets.values()
    }

    /// One secret.
    pub fn secret(&self, path: &PathId) -> Option<&Arc<Secret>> {
        self.secrets.get(path)
    }

    /// The apps that have a secret, by id: it is wanted of them, or they still run with it, or would go back to that.
    pub fn users_of(&self, secret: &PathId) -> Vec<&Arc<App>> {
        let group = secret.parent();
        let owner = group.as_app();
        let own = self.apps.get(&owner).into_iter().chain(owner.release_job().and_then(|it| self.apps.get(&it)));
        let previews = self.environments().filter(|it| it.base.is_some() && !group.covers(it.path.as_str()));
        let in_previews = previews.flat_map(|it| self.apps_in(&it.path)).filter(|it| !group.covers(it.id.as_str()));
        let candidates = own.chain(self.apps_in(&group)).chain(in_previews);
        candidates.filter(|it| self.lives_of(it).any(|it| it.has(secret))).collect()
    }

    /// Returns the users of a secret that setting it with `restart` concerns. Previews that only inherit it from their base
    /// are left out: their copy of the data may need the old value, and they must not hold up a rotation.
    pub(crate) fn restarted_for(&self, secret: &PathId) -> Vec<&Arc<App>> {
        let inherits = |it: &App| !Secret::is_for(secret, &it.id) && self.base_ids(&it.id).next().is_some();
        self.users_of(secret).into_iter().filter(|it| !inherits(it)).collect()
    }

    /// The value of a secret that an app's instances are brought to, where that is not the newest.
    pub fn outdated(&self, app: &App, secret: &PathId) -> Option<Version> {
        let known = self.secret(secret).filter(|_| app.current.has(secret))?;
        known.at(app.current.run).map(|it| it.0).filter(|it| *it != known.newest())
    }

    /// What an instance is to be given with its assignment: nothing once it has run, or if it is to end.
    pub fn due<'a>(&'a self, order: &'a Assignment) -> impl Iterator<Item = Due<'a>> {
        let run = self.instance(order.instance).map(|it| it.run).filter(|_| !order.stop && !order.started);
        run.zip(order.spec.as_deref()).into_iter().flat_map(move |(run, spec)| {
            spec.run
                .secrets
                .iter()
                .map(move |(name, path)| {
                    let value = self.secret(path).and_then(|it| it.at(run));
                    Due { name, path, sealed: value.map(|it| &it.1.sealed) }
                })
                .chain(self.registry_login(spec))
        })
    }

    /// What an app's registries are shown: the newest value, also for instances of old versions, since registries know no
    /// other one. It is the secret that the app names for it, or the nearest [`REGISTRY_LOGIN`].
    pub fn registry_login(&self, spec: &AppSpec) -> Option<Due<'_>> {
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
        Some(Due { name: LOGIN_NAME, path, sealed: secret.values.get_max().map(|it| &it.1.sealed) })
    }

    /// The versions of an app that matter: what is wanted, what still runs, and what its deployment would go back to.
    pub(crate) fn lives_of<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a Arc<AppVersion>> {
        let runs = self.kinds(&app.id).map(|(kind, ..)| kind.run);
        let before = self.change_of(app).and_then(|it| it.from);
        let held = app.held.and_then(|it| it.at).or(app.gate.fallback);
        let wanted = (!app.removing).then_some(&app.current);
        runs.chain(before).chain(held).filter_map(|it| app.versions.get(&it)).chain(wanted)
    }
}
