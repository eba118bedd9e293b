//! Decides what a host takes over from a lost node, at any point of an interrupted replacement.

use super::config::SSH_ATTRIBUTE;
use super::facts::Facts;
use super::inventory::{Inventory, Machine, former_name};
use super::plan::Roles;
use crate::error::{Error, Kind, Result};
use std::collections::BTreeMap;
use wire::v3::{ReplicatedService, StoredVolume};

/// What remains to be taken over.
#[derive(Debug)]
pub(crate) struct Replacement {
    pub(crate) roles: Roles,
    pub(crate) attributes: BTreeMap<String, String>,
    /// The lost host, until its node is removed.
    pub(crate) old: Option<Machine>,
    /// The ID and the address of its server, until that is removed.
    pub(crate) old_server: Option<(u64, String)>,
}

impl Replacement {
    /// Fails unless the node `name` is dead, and the host is unused or has begun to replace it.
    pub(crate) fn plan(inventory: &Inventory, name: &str, host: &Facts) -> Result<Self> {
        let machine = inventory.machine(name)?;
        let Some(node) = &machine.node else {
            return Err(Error::new(Kind::NotFound, format!("{name} runs a server but no node"))
                .hint("use `ekiden server remove`, and then `ekiden node add --server`"));
        };
        let refuse = |what: String, hint: String| Err(Error::new(Kind::Locked, what).hint(hint));
        if let Some(former) = former_name(node) {
            return refuse(
                format!("{former} has already replaced {name}"),
                format!("once its data is recovered, run `ekiden node remove {name}`"),
            );
        }
        let is_resumed = host.replaces.as_deref() == Some(name) && (!host.is_node || host.name == name);
        let is_own_node = host.is_node && host.advertised.as_ref() == Some(&node.address) && machine.matches(host);
        if is_resumed && is_own_node && node.status != "lost" {
            let old = displaced(inventory, name).pop();
            let roles =
                Roles { is_server: host.is_server, is_edge: old.iter().chain([&machine]).any(is_approved_edge) };
            return Ok(Self { roles, attributes: BTreeMap::new(), old, old_server: None });
        }
        if node.status == "silent" {
            return refuse(
                format!("{name} is unresponsive, but not marked lost"),
                "see `ekiden node breaker show`".to_owned(),
            );
        }
        if node.status != "lost" {
            let hint =
                format!("to replace a running host, run `ekiden node add USER@HOST` and `ekiden node retire {name}`");
            return refuse(format!("{name} is running"), hint);
        }
        if host.has_joined() && !is_resumed {
            let hint =
                format!("use a new or reinstalled host; if the disk of {name} is intact, start its agent instead");
            return refuse(format!("the host is already in a cluster, as {}", host.name), hint);
        }
        // The new server joins only after the old one has left, and may have its address.
        let server = machine.member.as_ref().filter(|_| !host.is_server);
        let has_gateway = machine.gateway.as_ref().is_some_and(|gateway| gateway.connected);
        if has_gateway || server.is_some_and(|server| server.state.is_some()) {
            let what = format!("the {} of {name} still responds", if has_gateway { "gateway" } else { "server" });
            return refuse(what, "start its agent, or power the host off".to_owned());
        }
        // An even number means that the user or an interrupted run has removed the server.
        let is_server = server.is_some() || host.is_server || inventory.members.len().is_multiple_of(2);
        let unknown =
            || Error::new(Kind::Temporary, format!("the server of {name} is being removed")).hint("try again");
        let id = server.map(|server| server.id.ok_or_else(unknown)).transpose()?;
        let mut attributes = node.attributes.clone();
        attributes.remove(SSH_ATTRIBUTE);
        attributes.remove(wire::PUBLIC_IP_ATTRIBUTE);
        Ok(Self {
            roles: Roles { is_server, is_edge: is_approved_edge(&machine) },
            attributes,
            old_server: id.map(|id| (id, machine.address.clone())),
            old: Some(machine),
        })
    }
}

/// Returns the lost nodes that once had this name.
pub(crate) fn displaced(inventory: &Inventory, name: &str) -> Vec<Machine> {
    let machines = inventory.machines().into_iter();
    machines.filter(|machine| machine.node.as_ref().and_then(former_name) == Some(name)).collect()
}

/// Returns whether a volume on a lost node may have data that no other node has.
pub(crate) fn is_only_copy(volume: &StoredVolume, services: &[ReplicatedService]) -> bool {
    let is_superseded = |service: &ReplicatedService| {
        let has_primary =
            service.replicas.iter().any(|replica| replica.role == "primary" && replica.instance.is_some());
        // After `replaceAfter`, a standby's volume is retained.
        let is_standby = volume.reason.as_deref() == Some("replaced")
            || service.replicas.iter().any(|replica| replica.volume == volume.id && replica.role != "primary");
        service.app == volume.app && service.phase == "serving" && has_primary && is_standby
    };
    let is_copy =
        matches!(volume.status.as_str(), "incoming" | "destroying") || volume.reason.as_deref() == Some("moved");
    !is_copy && !services.iter().any(is_superseded)
}

/// Returns the URLs that do not respond and cannot be a current server's: the `old` ones, or all if the others account
/// for every server. An SSH alias may already lead to the new host, so the old URL is not always known.
pub(crate) fn stale_urls(pings: &[(String, Option<String>)], old: &[String], n_servers: usize) -> Vec<String> {
    let is_complete = pings.iter().filter(|(_, error)| error.is_none()).count() >= n_servers;
    let failed = pings.iter().filter(|(url, error)| error.is_some() && (is_complete || old.contains(url)));
    failed.map(|(url, _)| url.clone()).collect()
}

fn is_approved_edge(machine: &Machine) -> bool {
    machine.gateway.as_ref().is_some_and(|gateway| gateway.edge && !gateway.awaits_approval)
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::v3::{Gateway, Replica};

    const ALL: Roles = Roles { is_server: true, is_edge: true };
    const DISPLACED: &str = "c.00000000000000ab";
    const JOINED: &str = "replaces=c\nrole=server\nrole=agent\nagent_address=c.internal";

    fn healthy() -> Inventory {
        Inventory::of(&["a", "b", "c"], &["a", "b", "c"])
    }

    fn dead() -> Inventory {
        let mut inventory = healthy();
        (inventory.nodes[2].status, inventory.members[2].state) = ("lost".to_owned(), None);
        inventory.nodes[2].attributes =
            [("ssh", "root@c"), ("rack", "r1")].map(|(key, value)| (key.into(), value.into())).into();
        inventory.gateways.push(Gateway { node: "c".to_owned(), edge: true, ..Gateway::default() });
        inventory
    }

    fn plan(inventory: &Inventory, facts: &str) -> Result<Replacement> {
        Replacement::plan(inventory, "c", &Facts::debian("c", facts))
    }

    #[test]
    fn every_interrupted_run_reaches_the_same_roles_and_spares_the_new_server() {
        let mut inventory = dead();
        let first = plan(&inventory, "").unwrap();
        assert_eq!((first.roles, first.old_server), (ALL, Some((3, "c.internal".to_owned()))));
        assert_eq!(first.attributes.keys().collect::<Vec<_>>(), ["rack"]);
        let check = |inventory: &Inventory, facts: &str| {
            let found = plan(inventory, facts).unwrap();
            assert_eq!((found.roles, found.old_server), (ALL, None), "{facts}");
        };
        inventory.members.pop();
        check(&inventory, "");
        for members in [dead().members, healthy().members] {
            inventory.members = members;
            check(&inventory, "replaces=c\nrole=server");
            check(&inventory, JOINED);
        }
        (inventory.nodes[2].name, inventory.gateways[0].node) = (DISPLACED.to_owned(), DISPLACED.to_owned());
        inventory.nodes.extend(healthy().nodes.pop());
        check(&inventory, JOINED);
        assert!(matches!(&displaced(&inventory, "c")[..], [old] if old.member.is_none()));
        assert!(Replacement::plan(&inventory, DISPLACED, &Facts::default()).is_err());
    }

    #[test]
    fn refuses_a_host_that_may_be_alive() {
        let changes: [fn(&mut Inventory); 4] = [
            |inventory| inventory.nodes[2].status = "cordoned".to_owned(),
            |inventory| inventory.nodes[2].status = "silent".to_owned(),
            |inventory| inventory.members = healthy().members,
            |inventory| inventory.gateways[0].connected = true,
        ];
        for change in changes {
            let mut inventory = dead();
            change(&mut inventory);
            assert_eq!(plan(&inventory, "replaces=c").unwrap_err().kind, Kind::Locked);
        }
        assert!(plan(&healthy(), &JOINED.replace("c.internal", "d.internal")).is_err(), "the old host has returned");
        for facts in ["role=agent", "role=server\nreplaces=b", "role=agent\nreplaces=c\nname=b"] {
            assert!(plan(&dead(), facts).unwrap_err().message.contains("already in a cluster"));
        }
    }

    #[test]
    fn grants_no_role_that_the_node_lacked() {
        let mut inventory = dead();
        inventory.members.truncate(1);
        inventory.gateways[0].awaits_approval = true;
        assert_eq!(plan(&inventory, "").unwrap().roles, Roles { is_server: false, is_edge: false });
    }

    #[test]
    fn replica_is_dispensable_only_while_another_serves() {
        let volume = StoredVolume { id: "lost".to_owned(), status: "in-use".to_owned(), ..StoredVolume::default() };
        let service = |phase: &str, roles: [&str; 2]| {
            let lost = Replica { volume: "lost".to_owned(), role: roles[0].to_owned(), ..Replica::default() };
            let other = Replica { role: roles[1].to_owned(), instance: Some("1".to_owned()), ..Replica::default() };
            [ReplicatedService { phase: phase.to_owned(), replicas: vec![lost, other], ..ReplicatedService::default() }]
        };
        let failed_over = service("serving", ["asynchronous", "primary"]);
        assert!(!is_only_copy(&volume, &failed_over) && is_only_copy(&volume, &[]));
        assert!(is_only_copy(&volume, &service("promoting", ["asynchronous", "primary"])));
        assert!(is_only_copy(&volume, &service("serving", ["primary", "asynchronous"])));
        let retained = |reason: &str| StoredVolume { reason: Some(reason.to_owned()), ..StoredVolume::default() };
        let kept =
            ["moved", "replaced", "forced-switchover"].map(|reason| is_only_copy(&retained(reason), &failed_over));
        assert_eq!(kept, [false, false, true]);
    }

    #[test]
    fn url_of_a_server_that_is_only_down_stays() {
        let pings =
            [("a", false), ("b", true), ("c", true)].map(|(url, fails)| (url.to_owned(), fails.then(String::new)));
        assert_eq!(stale_urls(&pings, &["a".to_owned(), "c".to_owned()], 2), ["c"]);
        assert_eq!(stale_urls(&pings, &[], 1), ["b", "c"]);
    }
}
