//! Keeps a preview's release commands away from the base's database after the preview's own copy is removed.
//!
//! A release job is generated from its app, so `removed_copies` does not cover it. The apps that used the database get
//! a record, which blocks their release commands until the database is back. Copying an app from the base again drops
//! the record, and `copies` then decides.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::copies::databases::{is_database, refers_to};
use crate::state::format_version::GATEWAYS;
use model::{AppId, AppSpec, PathId};
use std::collections::BTreeMap;

impl Applier<'_> {
    /// Marks the apps whose release commands may use a database that the change removes from their environment.
    pub(crate) fn mark_removed_databases(&self, targets: &mut Targets) {
        if !self.state.supports(GATEWAYS) || self.state.environments.is_empty() {
            return;
        }
        let removed = targets.apps.iter().filter(|it| matches!(it, Target::Removed(_)));
        let removed = removed.filter_map(|it| self.state.live_app(it.app())).map(|it| &it.current.spec);
        let has_original = |it: &AppSpec| self.state.base_ids(&it.id).any(|it| self.state.live_app(&it).is_some());
        let removed: Vec<&AppSpec> = removed.filter(|it| is_database(it) && has_original(it)).collect();
        for database in removed {
            let Some(environment) = self.state.environment_of(&PathId::from(&database.id)) else { continue };
            let remaining = self.state.apps_in(&environment.path).filter_map(|it| self.spec_with(targets, &it.id));
            let remaining: Vec<&AppSpec> = remaining.collect();
            let may_use = |app: &AppSpec| {
                let mut others = remaining.iter().filter(|it| it.id != app.id && is_database(it));
                refers_to(self.state, app, database) || !others.any(|it| refers_to(self.state, app, it))
            };
            let users = remaining.iter().filter(|it| self.state.release_command(it).is_some() && may_use(it));
            let users: Vec<AppSpec> = users.map(|it| with_removed(it, &database.id)).collect();
            for spec in users {
                targets.amend(&spec, |it| {
                    it.policy.preview.clone_from(&spec.policy.preview);
                });
            }
        }
    }

    /// Rejects a change that would run a release command while its app's database is missing from the environment.
    pub(crate) fn check_removed_databases(&self, targets: &Targets) -> Result<(), Rejected> {
        let redefined = targets.apps.iter().filter(|it| !it.keeps_definition());
        let redefined: BTreeMap<&AppId, Option<&AppSpec>> = redefined.map(|it| (it.app(), it.spec())).collect();
        let spec_of = |app: AppId| {
            redefined.get(&app).copied().unwrap_or_else(|| self.state.live_app(&app).map(|it| &it.current.spec))
        };
        let jobs = targets.jobs.runs.iter().filter(|it| *it.1 && !targets.cause.is_undo());
        for app in jobs.filter_map(|it| spec_of(it.0.release_owner()?)) {
            if let Some(database) = removed_databases(app).find(|it| self.spec_with(targets, it).is_none()) {
                let why = format!(
                    "it could migrate the base's database, because '{database}' was removed; run `ekiden preview up` \
                     again with `--data` or `--full` to restore it, or with `--skip-release`"
                );
                return Err(Rejected::ReleaseCommand { app: app.id.clone(), why });
            }
        }
        Ok(())
    }

    /// Returns an app's definition after the change, apart from its number of instances.
    fn spec_with<'a>(&'a self, targets: &'a Targets, app: &AppId) -> Option<&'a AppSpec> {
        match targets.apps.iter().find(|it| it.app() == app && !it.keeps_definition()) {
            Some(target) => target.spec(),
            None => self.state.live_app(app).map(|it| &it.current.spec),
        }
    }
}

fn removed_databases(app: &AppSpec) -> impl Iterator<Item = AppId> {
    app.policy.preview.removed_databases.get().into_iter().flatten().cloned()
}

fn with_removed(app: &AppSpec, database: &AppId) -> AppSpec {
    let all = removed_databases(app).filter(|it| it != database).chain([database.clone()]);
    let all: Vec<AppId> = all.collect();
    let mut app = app.clone();
    app.policy.preview.removed_databases = all.into();
    app
}
