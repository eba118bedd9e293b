//! Service names: which apps an app finds and may call, and how its containers are attached to the gateway.

pub(crate) mod references;

use crate::state::State;
use crate::state::environments::{GROUPS_MAX, rebase_path};
use crate::state::format_version::GATEWAYS;
use model::gateway::{Attachment, NameMode, Scope, Service, Table, blocked_apps, service_name};
use model::settings::DRAIN_SECONDS_MAX;
use model::{App, AppId, AppSpec, Instance, PathId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of aliases of one app.
const ALIASES_MAX: usize = 32;

/// Maximum length of an alias, which is that of a DNS name.
const ALIAS_BYTES_MAX: usize = 253;

impl State {
    /// Returns an app's place among environments and isolated groups. The app need not exist.
    pub fn scope(&self, app: &AppId) -> Scope {
        match self.environment_of(&PathId::from(app)).and_then(|it| it.network_of.as_ref()) {
            Some(owner) => Scope { shared_with: Some(owner.clone()), ..self.own_scope(owner) },
            None => self.own_scope(app),
        }
    }

    /// Returns the name at which other apps reach an app, if the cluster uses service addresses.
    pub fn service_address(&self, app: &AppSpec) -> Option<String> {
        let is_in_use = !self.settings.consul_references && self.name_support().is_some();
        is_in_use.then(|| service_name(&app.id))
    }

    fn own_scope(&self, app: &AppId) -> Scope {
        let environment = self.environment_of(&PathId::from(app));
        let next_base = |base: &PathId| {
            let around = self.environment_of(base)?;
            rebase_path(base, &around.path, around.base.as_ref()?)
        };
        let bases = std::iter::successors(environment.and_then(|it| it.base.clone()), next_base);
        let spec = environment.and_then(|_| self.apps.get(app)).map(|it| &it.current.spec);
        let mut blocked: BTreeSet<AppId> = self.hidden_originals(app).collect();
        blocked.extend(spec.into_iter().flat_map(blocked_apps));
        let isolating = self.run_policies_over(app).filter(|it| it.1.isolated);
        let isolated = isolating.max_by_key(|it| it.0.as_str().len());
        Scope {
            search: self.search_groups(app),
            environment: environment.map(|it| it.path.clone()),
            bases: bases.take(GROUPS_MAX).collect(),
            isolated: isolated.map(|it| it.0.clone()),
            allow_from: isolated.map(|it| it.1.allow_from.iter().cloned().collect()).unwrap_or_default(),
            shared_with: None,
            blocked: blocked.into_iter().collect(),
        }
    }

    /// Returns an app's additional short names, in lowercase. Entries that are not host names are ignored.
    pub fn service_aliases(&self, spec: &AppSpec) -> Vec<String> {
        let aliases = spec.policy.settings.service_aliases.text().filter(|_| self.supports(GATEWAYS));
        let Some(aliases) = aliases else { return Vec::new() };
        let is_label = |it: &str| {
            (1..64).contains(&it.len()) && it.bytes().all(|it| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_'))
        };
        let names = aliases.split(',').map(str::trim).filter(|it| it.len() <= ALIAS_BYTES_MAX);
        names.filter(|it| it.split('.').all(is_label)).take(ALIASES_MAX).map(str::to_ascii_lowercase).collect()
    }

    /// Returns how an instance is attached to its node's gateway and how it drains, or `None` if the defaults apply.
    pub fn attachment(&self, instance: &Instance) -> Option<Box<Attachment>> {
        let app = self.apps.get(&instance.app)?;
        // A repeated stop request skips all waiting.
        let settings = &app.current.spec.policy.settings;
        let wait_ms = |seconds: u64| if instance.expedited { 0 } else { seconds.min(DRAIN_SECONDS_MAX) * 1000 };
        let mut attachment = Attachment { stop_delay_ms: wait_ms(settings.stop_delay_s()), ..Attachment::default() };
        attachment.awaited_ports = self.awaited_ports(app, instance);
        attachment.is_waking = app.is_waking();
        if let Some(gateway) = self.nodes.get(&instance.node).and_then(|it| self.gateways.get(&it.description.agent)) {
            attachment.names = gateway.names;
            attachment.drain_timeout_ms = wait_ms(settings.drain_timeout_s());
            match gateway.names {
                NameMode::Off => {}
                NameMode::Resolver(_) => attachment.zone = self.scope(&app.id).zone().cloned(),
                NameMode::Aliases => {
                    attachment.search = self.scope(&app.id).search;
                    attachment.own_aliases = self.service_aliases(&app.current.spec);
                    attachment.aliases = self.known_names(&app.id);
                }
            }
        }
        (attachment != Attachment::default()).then(|| Box::new(attachment))
    }

    /// Resolves every app's names for `caller`, as a gateway would. Visits all apps, which is acceptable because only
    /// `ekiden dev` uses [`NameMode::Aliases`].
    fn known_names(&self, caller: &AppId) -> BTreeMap<String, Option<String>> {
        let service = |it: &Arc<App>| {
            let (scope, aliases) = (self.scope(&it.id), self.service_aliases(&it.current.spec));
            (it.id.clone(), Arc::new(Service { scope, aliases, ..Service::default() }))
        };
        let table = Table { services: self.apps.values().map(service).collect(), ..Table::default() };
        let (mut short, mut names) = (BTreeSet::new(), BTreeMap::new());
        for (id, service) in &table.services {
            short.extend(id.segments().next_back().into_iter().chain(service.aliases.iter().map(String::as_str)));
            let found = table.resolve(Some(caller), &service_name(id));
            if found.as_ref() != Some(id) {
                names.insert(service_name(id), found.as_ref().map(service_name));
            }
        }
        let resolve = |name: &str| Some((name.to_owned(), Some(service_name(&table.resolve(Some(caller), name)?))));
        names.extend(short.into_iter().filter_map(resolve));
        // Without a link, Docker would find a blocked app through the search domains.
        for app in self.scope(caller).blocked {
            let aliases = table.services.get(&app).into_iter().flat_map(|it| &it.aliases).map(String::as_str);
            for name in app.segments().next_back().into_iter().chain(aliases) {
                names.entry(name.to_owned()).or_insert(None);
            }
        }
        names
    }

    /// Returns whether one of `hosts` is a short or full name of `app`, or the full name of an app that it is a copy of.
    pub(crate) fn is_named_in(&self, app: &AppSpec, hosts: &BTreeSet<&str>) -> bool {
        let full = std::iter::once(app.id.clone()).chain(self.base_ids(&app.id)).map(|it| service_name(&it));
        app.id.segments().next_back().is_some_and(|it| hosts.contains(it))
            || full.chain(self.service_aliases(app)).any(|it| hosts.contains(it.as_str()))
    }
}
