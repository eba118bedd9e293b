//! Expands `${service.NAME}` to a service address or to a Consul name.

use crate::command::UnresolvedService;
use crate::state::State;
use crate::state::environments::rebase_path;
use crate::state::format_version::{COPIED_DATA, GATEWAYS};
use model::catalog;
use model::gateway::{NameMode, SERVICE_DOMAIN, Scope, blocked_apps, service_name, service_port_numbers};
use model::{AppId, AppSpec, HostPortSpec, Network, NodeId, PathId};
use std::collections::BTreeMap;

/// Number of existing app names listed when an app is not found.
const NAMES_LISTED: usize = 10;

/// The domain of Consul's service names.
const CONSUL_DOMAIN: &str = ".service.consul";

/// The host of a service whose copy was removed from a preview. It never resolves.
const REMOVED_HOST: &str = "removed.invalid";

/// The new definitions in a change. `None` removes the app.
pub(crate) type Changed<'a> = BTreeMap<&'a AppId, Option<&'a AppSpec>>;

/// The cluster's support for service names. Exists if some gateway provides them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NameSupport<'a> {
    /// A node whose containers cannot resolve them.
    pub(crate) lacking: Option<&'a NodeId>,
    /// Some node provides them as Docker aliases.
    uses_aliases: bool,
}

/// One `${service.NAME}`.
struct Reference<'a> {
    name: &'a str,
    path: &'a str,
    /// `host`, `port` or empty.
    part: &'a str,
}

impl<'a> Reference<'a> {
    fn parse(name: &'a str) -> Self {
        match name.rsplit_once('.') {
            Some((path, part @ ("host" | "port"))) => Self { name, path, part },
            _ => Self { name, path: name, part: "" },
        }
    }

    fn expand(&self, host: &str, port: Option<u16>) -> Option<String> {
        match self.part {
            "host" => Some(host.to_owned()),
            "port" => Some(port?.to_string()),
            _ => Some(format!("{host}:{}", port?)),
        }
    }

    fn in_consul(&self, app: &AppSpec) -> Result<String, String> {
        let Some((service, port)) = catalog::first_service(app) else {
            return Err(format!(
                "app '{}' is not registered in Consul, because its labels disable that or it has no host port",
                app.id
            ));
        };
        let port = if let HostPortSpec::Fixed(port) = port { Some(port) } else { None };
        self.expand(&format!("{service}{CONSUL_DOMAIN}"), port).ok_or_else(|| {
            format!(
                "app '{}' has a different port for each instance: set a 'hostPort', or use '${{service.{}.host}}' and \
                 look up its SRV record",
                app.id, self.path
            )
        })
    }

    fn at_gateway(&self, app: &AppSpec) -> Result<String, String> {
        let port = app.run.ports.iter().zip(service_port_numbers(&app.run)).find(|it| it.0.protocol.has_tcp());
        if port.is_none() && !app.run.ports.is_empty() {
            return Err(format!(
                "app '{}' has only UDP ports, and service addresses carry only TCP: give it a 'hostPort' and use Consul",
                app.id
            ));
        }
        self.expand(&service_name(&app.id), port.map(|it| it.1)).ok_or_else(|| {
            format!("app '{}' declares no port: add one, or write '${{service.{}.host}}:PORT'", app.id, self.path)
        })
    }
}

impl State {
    /// Returns the cluster's support for service names, or `None` if no gateway provides them.
    pub(crate) fn name_support(&self) -> Option<NameSupport<'_>> {
        if !self.supports(GATEWAYS) || self.gateways.values().all(|it| it.names == NameMode::Off) {
            return None;
        }
        let has_names = |agent| self.gateways.get(&agent).is_some_and(|it| it.names != NameMode::Off);
        let lacking = self.nodes.values().find(|it| !it.is_lost() && !has_names(it.description.agent));
        let uses_aliases = self.gateways.values().any(|it| it.names == NameMode::Aliases);
        Some(NameSupport { lacking: lacking.map(|it| it.id()), uses_aliases })
    }

    /// Resolves the services that a definition references.
    ///
    /// # Errors
    ///
    /// Returns the references that do not exist or have no usable address.
    pub(crate) fn addresses(
        &self,
        spec: &AppSpec,
        changed: &Changed<'_>,
        support: Option<NameSupport<'_>>,
    ) -> Result<BTreeMap<String, String>, Vec<UnresolvedService>> {
        let (mut found, mut wrong) = (BTreeMap::new(), Vec::new());
        let blocked = blocked_apps(spec).chain(self.hidden_originals(&spec.id)).collect();
        let scope = Scope { blocked, ..self.scope(&spec.id) };
        let references = spec.run.named_services().into_iter().map(Reference::parse);
        let references: Vec<_> = references.map(|it| (self.referenced(spec, it.path, &scope, changed), it)).collect();
        for (app, reference) in &references {
            let address = match (app, support.filter(|_| !self.settings.consul_references)) {
                (None, _) => Err(format!("no such app; {}", self.names_in(&scope.search, spec, changed))),
                (Some(app), _) if scope.blocked.contains(&app.id) => {
                    let port = service_port_numbers(&app.run).into_iter().next().unwrap_or_default();
                    Ok(reference.expand(REMOVED_HOST, Some(port)).unwrap_or_default())
                }
                (Some(app), None) => reference.in_consul(app),
                (Some(app), Some(support)) => {
                    // A host and a port must have the same form, so all references to an app are decided together.
                    let same = references.iter().filter(|it| it.0.is_some_and(|it| it.id == app.id));
                    let same: Vec<&Reference<'_>> = same.map(|it| &it.1).collect();
                    let obstacle = self.obstacle(spec, &scope, app, support);
                    let is_open = obstacle.is_none() && same.iter().all(|it| it.at_gateway(app).is_ok());
                    let fits_consul = same.iter().all(|it| it.in_consul(app).is_ok());
                    if fits_consul && (!is_open || self.has_consul_form(spec, app, &same)) {
                        reference.in_consul(app)
                    } else {
                        obstacle.map_or_else(|| reference.at_gateway(app), Err)
                    }
                }
            };
            match address {
                Ok(address) => drop(found.insert(reference.name.to_owned(), address)),
                Err(why) => {
                    wrong.push(UnresolvedService { app: spec.id.clone(), name: reference.name.to_owned(), why });
                }
            }
        }
        for own in support.map(|it| self.apps_used_by_name(spec, &scope, changed, it)).unwrap_or_default() {
            found.entry(format!("{own}.host")).or_insert_with(|| service_name(own));
        }
        if wrong.is_empty() { Ok(found) } else { Err(wrong) }
    }

    /// Returns the stored apps that a definition references.
    pub(crate) fn referenced_apps(&self, spec: &AppSpec) -> Vec<AppId> {
        let (scope, unchanged) = (self.scope(&spec.id), Changed::new());
        let references = spec.run.named_services().into_iter().map(Reference::parse);
        references
            .filter_map(|reference| Some(self.referenced(spec, reference.path, &scope, &unchanged)?.id.clone()))
            .collect()
    }

    /// Finds the app that a reference names.
    fn referenced<'a>(&'a self, of: &AppSpec, path: &str, scope: &Scope, changed: &Changed<'a>) -> Option<&'a AppSpec> {
        let there = |it: PathId| {
            let app = it.as_app();
            let new = changed.get(&app).copied();
            new.unwrap_or_else(|| self.live_app(&app).map(|it| &it.current.spec))
        };
        let candidates = scope.search.iter().filter_map(|it| PathId::parse_in(it, path).ok());
        // An absolute path names the same app everywhere, except that an environment prefers its own copy.
        let own = self.environment_of(&PathId::from(&of.id)).filter(|_| path.starts_with('/'));
        let own = own.and_then(|it| rebase_path(&PathId::parse(path).ok()?, it.base.as_ref()?, &it.path));
        let found = own.into_iter().chain(candidates).find_map(there)?;
        // A path that starts above the base, such as `shop/db`, also leads to the nearest copy.
        let layers: Vec<&PathId> = scope.environment.iter().chain(&scope.bases).collect();
        let layer = layers.iter().position(|layer| layer.contains(found.id.as_str()));
        let Some(layer) = layer.filter(|_| self.supports(COPIED_DATA)) else { return Some(found) };
        let mut copies =
            layers[..layer].iter().filter_map(|to| rebase_path(&PathId::from(&found.id), layers[layer], to));
        copies.find_map(there).or(Some(found))
    }

    /// Returns why `caller` cannot use the service address of `target`, with the fix.
    fn obstacle(&self, caller: &AppSpec, scope: &Scope, target: &AppSpec, support: NameSupport<'_>) -> Option<String> {
        let (theirs, id) = (self.scope(&target.id), &target.id);
        // A node that joins before its gateway must not change or block the apps that use service addresses.
        let is_in_use = || self.stored_addresses(caller).any(|it| it.1.contains(SERVICE_DOMAIN));
        if let Some(node) = support.lacking.filter(|_| !is_in_use()) {
            return Some(format!(
                "node '{node}' has no gateway that provides service names: start `ekiden gateway` there, or give app \
                 '{id}' a fixed 'hostPort' and use Consul"
            ));
        }
        if support.uses_aliases && (caller.run.network != Network::Bridge || target.run.network != Network::Bridge) {
            return Some(
                "without root, `ekiden dev` provides service names only on the bridge network: move both apps there, or \
                 run it as root"
                    .to_owned(),
            );
        }
        if let Some(zone) = theirs.zone().filter(|_| caller.run.network == Network::Host) {
            return Some(format!(
                "app '{id}' is isolated in '{zone}', and apps on the host network cannot call isolated apps: use the \
                 bridge network"
            ));
        }
        if caller.run.network == Network::Host || scope.may_call(&caller.id, id, &theirs) {
            return None;
        }
        let group = scope.environment.clone().unwrap_or_else(|| caller.id.group());
        let zone = theirs.isolated.clone().or(theirs.environment).unwrap_or_else(|| PathId::from(id));
        Some(format!(
            "isolation does not let apps in '{group}' call '{id}': refer to another app, or add `--isolated \
             --allow-from {group}` to the run policy of '{zone}'"
        ))
    }

    /// Returns whether the stored version of `caller` uses Consul names. It keeps them, so that nothing restarts.
    fn has_consul_form(&self, caller: &AppSpec, target: &AppSpec, references: &[&Reference<'_>]) -> bool {
        let is_stored = |it: &&Reference<'_>| {
            let in_consul = it.in_consul(target).ok();
            self.stored_addresses(caller).any(|(name, value)| name == it.name && Some(value) == in_consul.as_ref())
        };
        // A port number alone does not show its form.
        let has_host = references.iter().any(|it| it.part != "port");
        let is_consul = |it: (&String, &String)| it.1.contains(CONSUL_DOMAIN);
        let of_target = |it: &(&String, &String)| references.iter().any(|reference| reference.name == it.0);
        self.stored_addresses(caller).filter(of_target).any(is_consul)
            || (!has_host && references.iter().any(is_stored))
    }

    fn stored_addresses(&self, of: &AppSpec) -> impl Iterator<Item = (&String, &String)> + use<'_> {
        self.live_app(&of.id).into_iter().flat_map(|it| &it.current.spec.run.addresses)
    }

    /// Returns the apps of its own environment that an app calls by plain name. They are recorded with its references,
    /// so that it is redeployed, and drops its connections to the base, when the environment gains a copy.
    fn apps_used_by_name<'a>(
        &'a self,
        spec: &AppSpec,
        scope: &Scope,
        changed: &Changed<'a>,
        support: NameSupport<'_>,
    ) -> Vec<&'a AppId> {
        let Some(environment) = scope.environment.as_ref().filter(|_| spec.run.network != Network::Host) else {
            return Vec::new();
        };
        let stored = self.apps_in(environment).filter(|it| !it.removing && !changed.contains_key(&it.id));
        let new = changed.values().flatten().copied().filter(|it| environment.contains(it.id.as_str()));
        let (hosts, owner) = (spec.run.mentioned_hosts(), spec.id.release_owner());
        // A container's Docker aliases are fixed when it is created, whether or not a variable mentions them.
        let needs_all = support.uses_aliases && spec.run.network == Network::Bridge && !spec.is_resident();
        let is_copy = |it: &AppSpec| self.base_ids(&it.id).any(|it| self.live_app(&it).is_some());
        let others = stored.map(|it| &it.current.spec).chain(new);
        let others = others.filter(|it| it.id != spec.id && Some(&it.id) != owner.as_ref() && !it.policy.is_job());
        others.filter(|it| self.is_named_in(it, &hosts) || (needs_all && is_copy(it))).map(|it| &it.id).collect()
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
}
