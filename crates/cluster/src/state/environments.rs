//! Environment lookups, and the groups in which an app looks for other apps.

use crate::state::State;
use model::{AppId, AppSpec, Environment, PathId};
use std::sync::Arc;

/// Maximum number of groups searched, since bases may form a cycle.
pub(crate) const GROUPS_MAX: usize = 64;

/// Rebases `path` from one group onto another. Returns `None` if it is outside `from` or would be too long.
pub(crate) fn rebase_path(path: &PathId, from: &PathId, to: &PathId) -> Option<PathId> {
    let inside = path.as_str().strip_prefix(from.as_str()).filter(|_| from.covers(path.as_str()))?;
    PathId::parse(&format!("{to}/{inside}")).ok()
}

impl State {
    /// Returns all environments, sorted by path.
    pub fn environments(&self) -> impl Iterator<Item = &Arc<Environment>> {
        self.environments.values()
    }

    /// Returns the environment at exactly this path.
    pub fn environment(&self, path: &PathId) -> Option<&Arc<Environment>> {
        self.environments.get(path)
    }

    /// Returns the environment at or above this path.
    pub fn environment_of(&self, path: &PathId) -> Option<&Arc<Environment>> {
        let around = (!self.environments.is_empty()).then(|| std::iter::once(path.clone()).chain(path.ancestors()));
        around.into_iter().flatten().find_map(|it| self.environments.get(&it))
    }

    /// Returns the ids that an app in an environment has in the environment's base, in that base's base, and so on.
    pub fn base_ids(&self, app: &AppId) -> impl Iterator<Item = AppId> + use<'_> {
        let in_base = |path: &PathId| {
            let environment = self.environment_of(path)?;
            rebase_path(path, &environment.path, environment.base.as_ref()?)
        };
        std::iter::successors(in_base(&PathId::from(app)), in_base).take(GROUPS_MAX).map(|it| it.as_app())
    }

    /// Returns the existing apps of its bases whose data an environment has or had its own copy of.
    pub fn copied_data<'a>(&'a self, environment: &'a Environment) -> impl Iterator<Item = &'a AppSpec> {
        environment.copied_data.iter().filter_map(|id| self.live_app(id)).map(|app| &app.current.spec)
    }

    /// Returns the apps that an app may not call, because its environment or a base has or had a copy of their data.
    pub(crate) fn hidden_originals(&self, app: &AppId) -> impl Iterator<Item = AppId> + use<'_> {
        let of_base = |environment: &&Arc<Environment>| self.environment_of(environment.base.as_ref()?);
        let environments = std::iter::successors(self.environment_of(&PathId::from(app)), of_base);
        environments.take(GROUPS_MAX).flat_map(|environment| environment.copied_data.iter().cloned())
    }

    /// Returns whether an environment is suspended and none of its apps has been scaled up since.
    pub fn is_suspended(&self, environment: &Environment) -> bool {
        let mut apps = self.apps_in(&environment.path).filter(|it| !it.removing);
        !environment.rest.awake.is_empty() && apps.all(|it| it.current.spec.instances == 0)
    }

    /// Returns whether `path` is in an environment nested in `group`. Operations on the group skip such paths.
    pub(crate) fn is_in_nested_environment(&self, group: &PathId, path: &PathId) -> bool {
        self.environment_of(path).is_some_and(|it| group.contains(it.path.as_str()))
    }

    /// Returns whether all remaining apps of an environment are being removed.
    pub(crate) fn is_being_removed(&self, environment: &Environment) -> bool {
        let mut apps = self.apps_in(&environment.path).peekable();
        apps.peek().is_some() && apps.all(|it| it.removing && it.deployment.is_some())
    }

    /// Returns the groups to search for an app's services: its own and its ancestors, each followed by its counterpart
    /// in the base. Above the environment, the search continues with the base's ancestors.
    pub(crate) fn search_groups(&self, app: &AppId) -> Vec<PathId> {
        let (mut groups, mut next) = (Vec::new(), Some(app.group()));
        while let Some(here) = next.filter(|_| groups.len() < GROUPS_MAX) {
            let mut twin = Some(here.clone());
            while let Some(it) = twin.filter(|it| !groups.contains(it)) {
                twin =
                    self.environment_of(&it).and_then(|around| rebase_path(&it, &around.path, around.base.as_ref()?));
                groups.push(it);
            }
            next = self.next_search_group(here);
        }
        groups
    }

    fn next_search_group(&self, mut here: PathId) -> Option<PathId> {
        for _ in 0..GROUPS_MAX {
            match self.environments.get(&here) {
                None => return (!here.is_root()).then(|| here.parent()),
                Some(it) => here = it.base.clone()?,
            }
        }
        None
    }
}
