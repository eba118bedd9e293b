//! Keeps every app in an environment away from the base's data once the environment has its own copy of it.
//!
//! The environment records the originals, and [`State::scope`](crate::State::scope) blocks them for all its apps,
//! however they were created. The record outlasts the copy, so that removing the copy exposes nothing.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::copies::fixed_addresses::{self, has_data};
use crate::copies::hostnames::Hostnames;
use crate::state::format_version::COPIED_DATA;
use model::gateway::blocked_apps;
use model::{AppId, AppSpec, Environment, PathId, Volume, VolumeMode};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Applier<'_> {
    /// Returns the environments with a base that a change touches, each with the data that it has copied by then.
    pub(crate) fn environments_after(&self, targets: &Targets) -> Vec<Environment> {
        if !self.state.supports(COPIED_DATA) || self.state.environments.is_empty() {
            return Vec::new();
        }
        let touched = targets.apps.iter().filter_map(|target| self.state.environment_of(&PathId::from(target.app())));
        let touched: BTreeMap<_, _> = touched.filter(|it| it.base.is_some()).map(|it| (&it.path, it)).collect();
        let with_copies = |environment: &Arc<Environment>| {
            let mut environment = Environment::clone(environment);
            let stored = self.state.apps_in(&environment.path).map(|app| &app.current.spec);
            for copy in stored.chain(requested_in(targets, &environment.path)) {
                let originals = self.originals_of(&copy.id).filter(|original| has_data(copy) || has_data(original));
                environment.copied_data.extend(originals.map(|original| original.id.clone()));
                // Earlier format versions recorded removed copies only here.
                environment.copied_data.extend(blocked_apps(copy));
            }
            environment
        };
        touched.into_values().map(with_copies).collect()
    }

    /// Makes the hostnames of a named network lead to the environment's copies, also for apps that are not copies.
    pub(crate) fn isolate_hostnames(&self, environments: &[Environment], targets: &mut Targets) {
        for environment in environments {
            let apps = self.apps_after(targets, &environment.path);
            let copied = apps.iter().filter_map(|copy| self.originals_of(&copy.id).next());
            let hostnames = Hostnames::of(copied.chain(self.state.copied_data(environment)), &environment.path);
            let needs_change = |spec: &&AppSpec| {
                let mut run = spec.run.clone();
                hostnames.isolate(&mut run);
                // A release job is generated from its app.
                run != spec.run && self.state.release_owner(&spec.id).is_none()
            };
            let changed: Vec<AppSpec> = apps.into_iter().filter(needs_change).cloned().collect();
            for spec in changed {
                targets.amend(&spec, |spec| hostnames.isolate(&mut spec.run));
                // A rollback must not keep the instances that lack the names.
                if let Some(Target::Spec(_, run)) = targets.apps.iter_mut().find(|target| *target.app() == spec.id) {
                    *run = None;
                }
            }
        }
    }

    /// Rejects definitions that would reach an original in a way that cannot be blocked.
    pub(crate) fn check_copied_data(&self, environments: &[Environment], targets: &Targets) -> Result<(), Rejected> {
        for environment in environments.iter().filter(|_| !targets.cause.is_undo()) {
            let originals: Vec<&AppSpec> = self.state.copied_data(environment).collect();
            let is_new = |spec: &AppSpec| self.state.live_app(&spec.id).is_none();
            let adds_copy = requested_in(targets, &environment.path)
                .any(|spec| is_new(spec) && self.originals_of(&spec.id).any(|original| originals.contains(&original)));
            let requested: BTreeSet<&AppId> = requested_in(targets, &environment.path).map(|spec| &spec.id).collect();
            let problem = |spec: &AppSpec| {
                fixed_addresses::in_definition(self.state, spec, &originals).or_else(|| self.shared_directory(spec))
            };
            for spec in self.apps_after(targets, &environment.path) {
                let is_requested = requested.contains(&spec.id) && !targets.jobs.incidental.contains(&spec.id);
                let Some(why) = (adds_copy || is_requested).then(|| problem(spec)).flatten() else { continue };
                // A problem from before the upgrade must not block changes that users cannot avoid, such as a rotation.
                let is_known = self.state.live_app(&spec.id).is_some_and(|app| problem(&app.current.spec).is_some());
                if adds_copy || targets.cause.is_deploy_request() || !is_known {
                    let why = format!("cannot run '{}': {why}", spec.id);
                    return Err(Rejected::InvalidEnvironment { path: environment.path.clone(), why });
                }
            }
        }
        Ok(())
    }

    /// Stores what the environments have copied.
    pub(crate) fn record_copied_data(&mut self, environments: Vec<Environment>) {
        for Environment { path, copied_data, .. } in environments {
            if let Some(stored) = self.state.environment(&path).filter(|stored| stored.copied_data != copied_data) {
                let environment = Environment { copied_data, ..Environment::clone(stored) };
                self.state.environments.insert(path, Arc::new(environment));
            }
        }
    }

    /// Returns the problem and the fix if an app would write to a host path of its original.
    fn shared_directory(&self, copy: &AppSpec) -> Option<String> {
        let is_shared = |path: &&str| self.originals_of(&copy.id).any(|it| written_paths(it).any(|own| own == *path));
        let path = written_paths(copy).find(is_shared)?;
        Some(format!(
            "it would write to the same host path '{path}' as the original; mount it read-only or use another"
        ))
    }

    /// Returns the apps that have this app's place in its environment's bases, nearest first.
    fn originals_of(&self, copy: &AppId) -> impl Iterator<Item = &AppSpec> {
        self.state.base_ids(copy).filter_map(|id| self.state.live_app(&id)).map(|app| &app.current.spec)
    }

    /// Returns the definitions in a group after the change.
    pub(crate) fn apps_after<'a>(&'a self, targets: &'a Targets, group: &'a PathId) -> Vec<&'a AppSpec> {
        let redefined = targets.apps.iter().filter(|target| !target.keeps_definition());
        let redefined: BTreeSet<&AppId> = redefined.map(Target::app).collect();
        let kept = self.state.apps_in(group).filter(|app| !app.removing && !redefined.contains(&app.id));
        requested_in(targets, group).chain(kept.map(|app| &app.current.spec)).collect()
    }
}

fn requested_in<'a>(targets: &'a Targets, group: &'a PathId) -> impl Iterator<Item = &'a AppSpec> {
    targets.apps.iter().filter_map(Target::spec).filter(|spec| group.contains(spec.id.as_str()))
}

fn written_paths(spec: &AppSpec) -> impl Iterator<Item = &str> {
    spec.run.volumes.iter().filter_map(|volume| match volume {
        Volume::Host(host) if host.mode == VolumeMode::Rw && host.host_path.starts_with('/') => Some(&*host.host_path),
        _ => None,
    })
}
