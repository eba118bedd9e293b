//! Decides whether a job or release command of a preview could change data of the base.
//!
//! Ekiden does not know what a program connects to, so this errs on the side of refusing.

use super::databases::{
    has_fixed_address, has_name, is_address, is_database, refers_to, suggests_address, suggests_database,
};
use super::fixed_addresses::has_data;
use crate::state::State;
use crate::state::environments::{GROUPS_MAX, rebase_path};
use model::{AppId, AppSpec, PathId, Volume, VolumeMode};
use std::collections::BTreeSet;

/// Data of the base that a job could change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SharedData {
    /// An app of which the preview has no copy, with its name in the base.
    App { id: AppId, name: String },
    /// An app at an address that does not lead to the preview's copy.
    FixedAddress(AppId),
    /// A host directory or an external volume.
    Volume(String),
    /// Whatever database this inherited variable or secret leads to.
    Variable(String),
}

impl SharedData {
    /// Returns the problem and the fixes, as the rest of a sentence about the job.
    pub fn explain(&self) -> String {
        let (what, fix) = match self {
            Self::App { id, name } => {
                (format!("'{id}'"), format!("Give the preview its own copy with `--data {name}=SNAPSHOT` or `--full`"))
            }
            Self::FixedAddress(id) => (
                format!("'{id}'"),
                "Refer to that app by its name or as `${service.NAME}` instead of by a fixed address".to_owned(),
            ),
            Self::Volume(name) => (format!("the volume '{name}'"), "Mount it read-only".to_owned()),
            Self::Variable(name) => {
                (format!("a database through '{name}'"), "Give the preview its own database".to_owned())
            }
        };
        format!(
            "could change {what}, which the preview shares with its base. {fix}, or accept this with \
             `--allow-base-migration`"
        )
    }
}

/// An app of a base.
struct Original<'a> {
    spec: &'a AppSpec,
    /// The ID of its copy, whether or not that exists.
    copy: AppId,
    /// Whether its names lead to it, and not to a copy.
    is_shared: bool,
}

/// A preview's apps, and those of its bases.
pub struct Preview<'a> {
    state: &'a State,
    path: &'a PathId,
    own: Vec<&'a AppSpec>,
    originals: Vec<Original<'a>>,
}

impl<'a> Preview<'a> {
    /// Describes the preview at `path` when it has the apps `own`. It need not exist yet.
    pub fn new(state: &'a State, base: &PathId, path: &'a PathId, own: Vec<&'a AppSpec>) -> Self {
        let next_base = |base: &PathId| {
            let around = state.environment_of(base)?;
            rebase_path(base, &around.path, around.base.as_ref()?)
        };
        let hidden: BTreeSet<AppId> = state.hidden_originals(&path.as_app()).collect();
        let mut taken: BTreeSet<AppId> = own.iter().map(|spec| spec.id.clone()).collect();
        let mut originals = Vec::new();
        for base in std::iter::successors(Some(base.clone()), next_base).take(GROUPS_MAX) {
            let ids = state.apps_in(&base).map(|app| PathId::from(&app.id));
            for id in ids.filter(|id| !state.is_in_nested_environment(&base, id)) {
                let Some((app, copy)) = state.live_app(&id.as_app()).zip(rebase_path(&id, &base, path)) else {
                    continue;
                };
                let is_shared = taken.insert(copy.as_app()) && !hidden.contains(&app.id);
                originals.push(Original { spec: &app.current.spec, copy: copy.as_app(), is_shared });
            }
        }
        Self { state, path, own, originals }
    }

    /// Like [`Self::new`], with the stored apps that `changed` does not replace.
    pub fn with_changes(state: &'a State, base: &PathId, path: &'a PathId, changed: &[&'a AppSpec]) -> Self {
        let stored = state.apps_in(path).filter_map(|app| app.desired());
        let kept = stored.filter(|spec| changed.iter().all(|new| new.id != spec.id));
        Self::new(state, base, path, changed.iter().copied().chain(kept).collect())
    }

    /// Returns the apps of the base that the preview calls in place of its own, each with whether it stores data.
    pub fn shared_apps(&self) -> impl Iterator<Item = (&AppId, bool)> {
        let shared = self.originals.iter().filter(|original| original.is_shared && !original.spec.policy.is_job());
        shared.map(|original| (&original.spec.id, stores_data(original.spec)))
    }

    /// Returns the secrets from outside the preview that its apps use.
    pub fn shared_secrets(&self) -> BTreeSet<&PathId> {
        self.own.iter().flat_map(|app| app.run.secrets.values()).filter(|path| self.is_inherited(path)).collect()
    }

    /// Returns the host directories and external volumes that both the preview and its base mount.
    pub fn shared_volumes(&self) -> BTreeSet<&str> {
        let mounted = self.own.iter().flat_map(|app| outside_volumes(app)).map(|(name, _)| name);
        mounted.filter(|name| self.is_base_volume(name)).collect()
    }

    /// Returns the plain variables that have the address of one of the base's databases.
    pub fn shared_addresses(&self) -> BTreeSet<&str> {
        self.own.iter().flat_map(|app| self.inherited_addresses(app)).collect()
    }

    /// Returns whether a secret is from outside the preview.
    pub fn is_inherited(&self, secret: &PathId) -> bool {
        !self.path.contains(secret.as_str())
    }

    /// Returns whether a variable has the address of a database that is not one of the preview's apps.
    pub fn leads_outside(&self, variable: &str, value: &str) -> bool {
        let copied = self.originals.iter().filter(|original| !original.is_shared).map(|original| original.spec);
        let references = || value.split("${service.").skip(1).filter_map(|rest| rest.split(['.', '}']).next());
        let is_named = |app: &AppSpec| {
            has_name(self.state, &[value], app)
                || references().any(|path| app.id.as_str().ends_with(&format!("/{}", path.trim_start_matches('/'))))
        };
        is_address(variable, value)
            && !self.own.iter().copied().chain(copied).filter(|app| !app.policy.is_job()).any(is_named)
    }

    /// Returns the shared app with data that a value names.
    pub fn store_at(&self, value: &str) -> Option<SharedData> {
        let mut stores = self.originals.iter().filter(|original| original.is_shared && stores_data(original.spec));
        stores.find(|store| has_name(self.state, &[value], store.spec)).map(|store| self.app_data(store))
    }

    /// Returns data of the base that one of the preview's jobs could change.
    pub fn changed_by(&self, job: &AppSpec) -> Option<SharedData> {
        if job.policy.settings.job_allows_base_migration() {
            return None;
        }
        let mut written = outside_volumes(job).filter(|(_, mode)| *mode == VolumeMode::Rw);
        if let Some((name, _)) = written.find(|(name, _)| self.is_base_volume(name)) {
            return Some(SharedData::Volume(name.to_owned()));
        }
        let (state, run, owner) = (self.state, &job.run, owner_of(job));
        let values: Vec<&str> = run.env.values().chain(&run.cmd).chain(&run.args).map(String::as_str).collect();
        let stores = || {
            self.originals.iter().filter(|other| (other.is_shared || other.copy != owner) && stores_data(other.spec))
        };
        let is_fixed =
            |store: &&Original<'_>| values.iter().any(|value| has_fixed_address(state, job, value, store.spec));
        if let Some(store) = stores().find(is_fixed) {
            return Some(SharedData::FixedAddress(store.spec.id.clone()));
        }
        let is_named = |store: &AppSpec| refers_to(state, job, store) || has_name(state, &values, store);
        if let Some(store) = stores().find(|store| store.is_shared && is_named(store.spec)) {
            return Some(self.app_data(store));
        }
        if let Some(variable) = self.inherited_addresses(job).next() {
            return Some(SharedData::Variable(variable.to_owned()));
        }
        self.hidden_database(job, &owner)
    }

    /// Returns a database that a job may find through a secret, a file or its image.
    fn hidden_database(&self, job: &AppSpec, owner: &AppId) -> Option<SharedData> {
        let (state, run) = (self.state, &job.run);
        let original = self.originals.iter().find(|other| other.copy == *owner).map(|other| other.spec);
        let is_inherited = |variable: &&String| secret_of(job, variable).is_some_and(|path| self.is_inherited(path));
        let secret_variables = || run.secret_env.keys().filter(is_inherited);
        let has_secret_address = secret_variables().any(|variable| suggests_address(variable) && !is_sentry(variable));
        if !has_secret_address && original.is_some_and(|original| self.has_own_address(job, original)) {
            return None;
        }
        // A copy loses its dependencies on the apps that were not copied.
        let is_used = |database: &AppSpec| {
            refers_to(state, job, database)
                || job.uses_service(database)
                || original.is_some_and(|original| refers_to(state, original, database))
        };
        let databases = || {
            self.originals.iter().filter(|other| (other.is_shared || other.copy != *owner) && is_database(other.spec))
        };
        let copied = databases().filter(|database| !database.is_shared).map(|database| database.spec);
        let own = self.own.iter().copied().filter(|app| app.id != *owner && is_database(app));
        let uses_own = own.chain(copied).any(is_used)
            || run.env.iter().any(|(name, value)| is_address(name, value) && !self.leads_outside(name, value));
        let is_known = uses_own && !has_secret_address;
        if let Some(shared) = databases().find(|database| database.is_shared && (!is_known || is_used(database.spec))) {
            return Some(self.app_data(shared));
        }
        if uses_own || databases().next().is_some() {
            return None;
        }
        let variable =
            run.env.keys().chain(secret_variables()).find(|name| suggests_database(name) && !is_sentry(name));
        // A release command nearly always migrates something, so any secret may be the address.
        let secret = run.secrets.iter().find(|(_, path)| job.id.release_owner().is_some() && self.is_inherited(path));
        variable.or(secret.map(|(name, _)| name)).filter(|_| original.is_some()).cloned().map(SharedData::Variable)
    }

    /// Returns whether the user has replaced a database address of the original.
    fn has_own_address(&self, job: &AppSpec, original: &AppSpec) -> bool {
        let variables = original.run.env.keys().chain(original.run.secret_env.keys());
        variables.filter(|name| suggests_address(name) && !is_sentry(name)).any(|name| {
            job.run.env.get(name).is_some_and(|value| !self.is_base_value(value))
                || secret_of(job, name).is_some_and(|path| !self.is_inherited(path))
        })
    }

    fn inherited_addresses<'b>(&'b self, app: &'b AppSpec) -> impl Iterator<Item = &'b str> {
        let addresses = app.run.env.iter().filter(|(name, value)| self.leads_outside(name, value));
        let is_shared = |value: &str| {
            value.contains("${service.")
                || self.is_base_value(value)
                || self.originals.iter().any(|original| has_name(self.state, &[value], original.spec))
        };
        addresses.filter(move |(_, value)| is_shared(value)).map(|(name, _)| name.as_str())
    }

    /// Earlier versions count, because a copy keeps its variables when the base changes.
    fn is_base_value(&self, value: &str) -> bool {
        let apps = self.originals.iter().filter_map(|original| self.state.app(&original.spec.id));
        apps.flat_map(|app| app.versions.values()).any(|version| version.spec.run.env.values().any(|own| own == value))
    }

    fn is_base_volume(&self, name: &str) -> bool {
        let is_within = |inner: &str, outer: &str| inner.strip_prefix(outer).is_some_and(|rest| rest.starts_with('/'));
        let mut mounted = self.originals.iter().flat_map(|original| outside_volumes(original.spec));
        mounted.any(|(other, _)| other == name || is_within(name, other) || is_within(other, name))
    }

    fn app_data(&self, original: &Original<'_>) -> SharedData {
        let name = original.copy.as_str().strip_prefix(self.path.as_str()).unwrap_or_default().trim_start_matches('/');
        SharedData::App { id: original.spec.id.clone(), name: name.to_owned() }
    }
}

/// Returns the app whose configuration a job has: that of a release command or of `ekiden run`, or else the job itself.
fn owner_of(job: &AppSpec) -> AppId {
    let group = job.id.group();
    let is_one_off = group.segments().next_back().is_some_and(|name| name.starts_with("run-"));
    let app = rebase_path(&PathId::from(&job.id), &group, &group.parent()).filter(|_| is_one_off);
    app.map(|path| path.as_app()).or_else(|| job.id.release_owner()).unwrap_or_else(|| job.id.clone())
}

fn secret_of<'a>(app: &'a AppSpec, variable: &str) -> Option<&'a PathId> {
    app.run.secrets.get(app.run.secret_env.get(variable)?)
}

/// `SENTRY_DSN` is common, and names no database.
fn is_sentry(variable: &str) -> bool {
    variable.contains("SENTRY")
}

fn stores_data(app: &AppSpec) -> bool {
    has_data(app) || outside_volumes(app).any(|(_, mode)| mode == VolumeMode::Rw)
}

/// Returns the host directories and external volumes that an app mounts.
fn outside_volumes(app: &AppSpec) -> impl Iterator<Item = (&str, VolumeMode)> {
    app.run.volumes.iter().filter_map(|volume| match volume {
        Volume::Host(host) if host.host_path.starts_with('/') => {
            Some((host.host_path.trim_end_matches('/'), host.mode))
        }
        Volume::External(external) => Some((external.name.as_str(), external.mode)),
        _ => None,
    })
}
