//! Environment lookups and service address resolution.

use crate::command::UnresolvedService;
use crate::state::State;
use model::catalog;
use model::{AppId, AppSpec, Environment, HostPortSpec, PathId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of groups searched, since bases may form a cycle.
const GROUPS_MAX: usize = 64;

/// Number of existing app names listed when an app is not found.
const NAMES_LISTED: usize = 10;

/// The new definitions in a change. `None` removes the app.
pub(crate) type Changed<'a> = BTreeMap<&'a AppId, Option<&'a AppSpec>>;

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

    /// Resolves the services that a definition references.
    ///
    /// # Errors
    ///
    /// Returns the references that do not exist or have no fixed address.
    pub(crate) fn addresses(
        &self,
        spec: &AppSpec,
        changed: &Changed<'_>,
    ) -> Result<BTreeMap<String, String>, Vec<UnresolvedService>> {
        let (mut found, mut wrong) = (BTreeMap::new(), Vec::new());
        let groups = self.search_groups(&spec.id);
        for name in spec.run.named_services() {
            match self.address(spec, name, &groups, changed) {
                Ok(address) => drop(found.insert(name.to_owned(), address)),
                Err(why) => wrong.push(UnresolvedService { app: spec.id.clone(), name: name.to_owned(), why }),
            }
        }
        if wrong.is_empty() { Ok(found) } else { Err(wrong) }
    }

    fn address(&self, of: &AppSpec, name: &str, groups: &[PathId], changed: &Changed<'_>) -> Result<String, String> {
        let (path, part) = match name.rsplit_once('.') {
            Some((path, part @ ("host" | "port"))) => (path, part),
            _ => (name, ""),
        };
        let there = |it: &PathId| {
            let app = it.as_app();
            let new = changed.get(&app).copied();
            new.unwrap_or_else(|| self.live_app(&app).map(|it| &it.current.spec))
        };
        let candidates = groups.iter().filter_map(|it| PathId::parse_in(it, path).ok());
        // An absolute path names the same app everywhere, except that an environment prefers its own copy.
        let own = self.environment_of(&PathId::from(&of.id)).filter(|_| path.starts_with('/'));
        let own = own.and_then(|it| rebase_path(&PathId::parse(path).ok()?, it.base.as_ref()?, &it.path));
        let Some(app) = own.into_iter().chain(candidates).find_map(|it| there(&it)) else {
            return Err(format!("no such app; {}", self.names_in(groups, of, changed)));
        };
        let Some((service, port)) = catalog::first_service(app) else {
            return Err(format!(
                "app '{}' is not registered in Consul, because its labels disable that or it has no host port",
                app.id
            ));
        };
        let host = format!("{service}.service.consul");
        match (part, port) {
            ("host", _) => Ok(host),
            ("port", HostPortSpec::Fixed(port)) => Ok(port.to_string()),
            (_, HostPortSpec::Fixed(port)) => Ok(format!("{host}:{port}")),
            _ => Err(format!(
                "app '{}' has a different port for each instance: set a 'hostPort', or use \
                 '${{service.{path}.host}}' and look up its SRV record",
                app.id
            )),
        }
    }

    /// Lists the service names that an app can reference, nearest first.
    fn names_in(&self, groups: &[PathId], of: &AppSpec, changed: &Changed<'_>) -> String {
        let mut names: Vec<String> = Vec::new();
        for group in groups {
            let inside = group.first_inside();
            let there = self.apps_in(group).filter(|it| !it.removing).map(|it| &it.id);
            let new = changed.iter().filter(|(id, it)| it.is_some() && group.contains(id.as_str())).map(|it| *it.0);
            for app in new.chain(there).filter(|it| **it != of.id).take(2 * NAMES_LISTED) {
                let name = app.as_str()[inside.as_str().len()..].to_owned();
                if !names.contains(&name) && names.len() < NAMES_LISTED {
                    names.push(name);
                }
            }
        }
        if names.is_empty() {
            "there are no other apps".to_owned()
        } else {
            format!("available apps: {}", names.join(", "))
        }
    }

    /// Returns the groups to search for an app's services: its own and its ancestors, each followed by its counterpart
    /// in the base. Above the environment, the search continues with the base's ancestors.
    fn search_groups(&self, app: &AppId) -> Vec<PathId> {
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
