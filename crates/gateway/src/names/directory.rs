//! Decides who a caller is and what a name means to it.

use model::gateway::{LocalInstance, SEARCH_DOMAIN, SERVICE_DOMAIN, Table, TableUpdate, app_of_name};
use model::{AppId, InstanceId, Version};
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

/// The instance that has a container address.
#[derive(Clone, Debug)]
struct Owner {
    instance: InstanceId,
    app: AppId,
    version: Version,
    /// Its process, if the gateway can see that.
    pid: Option<i32>,
}

/// What is known about a source address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Identity {
    /// An instance of this app.
    App(AppId),
    /// An instance that is newer than the table.
    AheadOfTable,
    /// No running instance has it.
    Unknown,
}

/// The meaning of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Lookup {
    /// This app.
    Found(AppId),
    /// The full name of an app that the table does not have, or not yet.
    Missing,
    /// A name in one of the gateway's domains that leads nowhere for this caller.
    Nothing,
    /// A name for the host's resolvers.
    External,
}

/// The table and the node's instances.
#[derive(Debug, Default)]
pub(super) struct Directory {
    pub(super) table: Table,
    owners: HashMap<IpAddr, Owner>,
    /// The aliases that contain a dot, which few apps have.
    dotted_aliases: BTreeMap<AppId, Vec<String>>,
}

impl Directory {
    pub(super) fn update(&mut self, table: &Table, changes: &TableUpdate) {
        self.table.services = table.services.clone();
        for (app, service) in &changes.services {
            let aliases = service.iter().flat_map(|it| &it.aliases).filter(|it| it.contains('.'));
            let aliases: Vec<String> = aliases.cloned().collect();
            if aliases.is_empty() {
                self.dotted_aliases.remove(app);
            } else {
                self.dotted_aliases.insert(app.clone(), aliases);
            }
        }
    }

    pub(super) fn set_local(&mut self, instances: &[LocalInstance], is_alive: impl Fn(i32) -> bool) {
        // A gateway in a PID namespace of its own sees none of the processes, and has to rely on the agent.
        let sees_processes =
            self.owners.values().any(|it| it.pid.is_some()) || instances.iter().filter_map(|it| it.pid).any(&is_alive);
        let mut owners: HashMap<IpAddr, Owner> = HashMap::new();
        for it in instances {
            let Some(ip) = it.ip else { continue };
            let pid = it.pid.filter(|_| sees_processes);
            // The agent may report a new container before it learns that the address's previous owner has exited.
            let rank = |pid: Option<i32>, instance| (pid.is_none_or(&is_alive), instance);
            if owners.get(&ip).is_none_or(|other| rank(other.pid, other.instance) < rank(pid, it.instance)) {
                owners.insert(ip, Owner { instance: it.instance, app: it.app.clone(), version: it.version, pid });
            }
        }
        self.owners = owners;
    }

    /// Identifies a source address. Docker frees an address only after its container's process has exited, so an owner
    /// that is alive still has it.
    pub(super) fn identify(&self, source: IpAddr, is_alive: impl Fn(i32) -> bool) -> Identity {
        let Some(owner) = self.owners.get(&source).filter(|it| it.pid.is_none_or(is_alive)) else {
            return Identity::Unknown;
        };
        match self.table.services.get(&owner.app) {
            // The deployment that changed an app in an environment may also have added a copy of its database.
            Some(it) if it.scope.environment.is_some() && it.version < owner.version => Identity::AheadOfTable,
            Some(_) => Identity::App(owner.app.clone()),
            None => Identity::AheadOfTable,
        }
    }

    /// Returns whether a lowercase name is for the host's resolvers, whoever the caller is. An app called `/example.com` must not take over
    /// that name, so among names with a dot only aliases and the gateway's domains can be service names.
    pub(super) fn is_external(&self, name: &str) -> bool {
        !is_own(name) && !self.may_be_short(name)
    }

    fn may_be_short(&self, name: &str) -> bool {
        let is_alias = || self.dotted_aliases.values().flatten().any(|it| it == name);
        !matches!(name, "" | "localhost") && (!name.contains('.') || is_alias())
    }

    /// Looks up a lowercase name without a trailing dot.
    pub(super) fn lookup(&self, caller: Option<&AppId>, name: &str) -> Lookup {
        let bare = strip_domain(name, SEARCH_DOMAIN).unwrap_or(name);
        let full = app_of_name(bare);
        let is_service = full.is_some() || self.may_be_short(bare);
        match is_service.then(|| self.table.resolve(caller, bare)).flatten() {
            Some(app) => Lookup::Found(app),
            None if bare == name && full.is_some_and(|it| !self.table.services.contains_key(&it)) => Lookup::Missing,
            None if is_own(name) => Lookup::Nothing,
            None => Lookup::External,
        }
    }
}

/// Returns whether a name is in one of the gateway's domains.
fn is_own(name: &str) -> bool {
    [SERVICE_DOMAIN, SEARCH_DOMAIN].iter().any(|it| name == *it || strip_domain(name, it).is_some())
}

fn strip_domain<'a>(name: &'a str, domain: &str) -> Option<&'a str> {
    name.strip_suffix(domain)?.strip_suffix('.')
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use model::gateway::{InstanceState, Scope, Service};
    use model::{ClusterId, PathId, Timestamp};
    use std::sync::Arc;

    pub(crate) fn app(id: &str) -> AppId {
        AppId::parse(id).unwrap()
    }

    /// `/shop` and its preview `/pr`, each with `web` and `db`, and `/example.com`.
    pub(crate) fn directory() -> Directory {
        let path = |it: &str| PathId::parse(it).unwrap();
        let shop = Scope { search: vec![path("/shop"), path("/")], ..Scope::default() };
        let search = vec![path("/pr"), path("/shop"), path("/")];
        let preview = Scope { search, environment: Some(path("/pr")), bases: vec![path("/shop")], ..Scope::default() };
        let services = ["/shop/web", "/shop/db", "/pr/web", "/pr/db", "/example.com"].map(|id| {
            let scope = if id.starts_with("/pr") { preview.clone() } else { shop.clone() };
            let aliases = id.ends_with("/db").then(|| "db.local".to_owned()).into_iter().collect();
            (app(id), Some(Arc::new(Service { scope, aliases, version: Timestamp(5), ..Service::default() })))
        });
        let (mut table, changes) =
            (Table::default(), TableUpdate { services: services.into(), ..TableUpdate::default() });
        table.apply(&changes);
        let mut directory = Directory::default();
        directory.update(&table, &changes);
        directory
    }

    pub(crate) fn instance(n: u32, id: &str, ip: IpAddr, pid: Option<i32>) -> LocalInstance {
        let (instance, state) = (InstanceId::derive(ClusterId(1), 1, n), InstanceState::Serving);
        LocalInstance { instance, app: app(id), version: Timestamp(5), ip: Some(ip), pid, ports: Vec::new(), state }
    }

    const IP: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(172, 17, 0, 2));

    #[test]
    fn a_reused_address_never_has_the_previous_identity() {
        let mut directory = directory();
        let (old, new) = (instance(2, "/shop/web", IP, Some(10)), instance(1, "/pr/web", IP, Some(11)));
        directory.set_local(std::slice::from_ref(&old), |_| true);
        assert_eq!(directory.identify(IP, |_| true), Identity::App(app("/shop/web")));

        let is_alive = |pid| pid == 11;
        assert_eq!(directory.identify(IP, is_alive), Identity::Unknown, "before the agent reports the exit");
        directory.set_local(&[new, old], is_alive);
        assert_eq!(directory.identify(IP, is_alive), Identity::App(app("/pr/web")));
    }

    #[test]
    fn trusts_the_agent_if_no_process_is_visible() {
        let mut directory = directory();
        directory.set_local(&[instance(1, "/shop/web", IP, Some(10))], |_| false);
        assert_eq!(directory.identify(IP, |_| false), Identity::App(app("/shop/web")));
    }

    #[test]
    fn a_preview_does_not_use_an_outdated_table() {
        let mut directory = directory();
        for (id, expect) in [
            ("/pr/web", Identity::AheadOfTable),
            ("/new", Identity::AheadOfTable),
            ("/shop/web", Identity::App(app("/shop/web"))),
        ] {
            directory.set_local(&[LocalInstance { version: Timestamp(6), ..instance(1, id, IP, None) }], |_| true);
            assert_eq!(directory.identify(IP, |_| true), expect, "{id}");
        }
    }

    #[test]
    fn only_service_names_are_answered_locally() {
        let directory = directory();
        for (name, expect) in [
            ("db", Lookup::Found(app("/shop/db"))),
            ("db.ekiden-search.internal", Lookup::Found(app("/shop/db"))),
            ("db.local", Lookup::Found(app("/shop/db"))),
            ("db.pr.ekiden.internal", Lookup::Nothing),
            ("new.shop.ekiden.internal", Lookup::Missing),
            ("printer.ekiden-search.internal", Lookup::Nothing),
            ("example.com.ekiden-search.internal", Lookup::Nothing),
            ("printer", Lookup::External),
            ("example.com", Lookup::External),
            ("notekiden.internal", Lookup::External),
        ] {
            assert_eq!(directory.lookup(Some(&app("/shop/web")), name), expect, "{name}");
        }
    }
}
