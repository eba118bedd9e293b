//! The gateway's state, and everything that must follow it: the proxy, the resolver and the previous process.

use super::leader::Servers;
use super::predecessor::{Change, Predecessor};
use super::saved::{Membership, State};
use crate::names::Names;
use crate::proxy::Proxy;
use identity::{Credentials, Identity};
use link::causes::with_causes;
use model::InstanceId;
use model::gateway::Table;
use std::time::Duration;
use tokio::sync::watch;

/// Applies changes.
pub(super) struct Routing {
    pub(super) state: State,
    pub(super) proxy: Proxy,
    pub(super) names: Option<Names>,
    pub(super) predecessor: Predecessor,
    pub(super) servers: watch::Sender<Option<Servers>>,
}

impl Routing {
    /// Puts a saved or inherited state into effect.
    pub(super) fn load(&mut self, state: State) {
        self.state = state;
        let table = std::mem::take(&mut self.state.table);
        if let Some(membership) = self.state.membership.take() {
            self.apply_here(Change::Membership(membership));
        }
        self.apply_here(Change::Instances(self.state.instances.clone()));
        // Without a table, the resolver must keep its saved addresses for the first one that arrives.
        if self.state.cluster.is_some() {
            self.apply_here(Change::Table(Table::default().diff(&table)));
        }
    }

    /// Applies a change in this process and in the previous one.
    pub(super) fn apply(&mut self, change: Change) {
        self.predecessor.forward(&change);
        self.apply_here(change);
    }

    /// Returns a future that completes when no process has a request for the instance, or after the timeout.
    pub(super) fn drain(&self, instance: InstanceId, timeout_ms: u64) -> impl Future<Output = ()> + use<> {
        let (proxy, predecessor) = (self.proxy.clone(), self.predecessor.clone());
        let timeout = Duration::from_millis(timeout_ms);
        async move {
            let earlier = tokio::time::timeout(timeout, predecessor.drain(instance, timeout_ms));
            let _ = tokio::join!(proxy.drain(instance, timeout), earlier);
        }
    }

    fn apply_here(&mut self, change: Change) {
        match change {
            Change::Table(changes) => {
                self.state.table.apply(&changes);
                self.proxy.update(&self.state.table, &changes);
                if let Some(names) = &self.names {
                    names.update(&self.state.table, &changes);
                }
            }
            Change::Instances(instances) => {
                self.proxy.set_local(instances.clone());
                if let Some(names) = &self.names {
                    names.set_local(&instances);
                }
                self.state.set_instances(instances);
            }
            Change::Membership(membership) => {
                if let Err(error) = self.set_membership(membership) {
                    tracing::error!(reason = with_causes(&error), "the gateway cannot use the node's credentials");
                }
            }
        }
    }

    fn set_membership(&mut self, membership: Membership) -> Result<(), identity::Error> {
        let identity = Identity::new(Credentials::from_pem(&membership.credentials)?)?;
        let is_same = |it: &Membership| it.node == membership.node && it.credentials == membership.credentials;
        if !self.state.membership.as_ref().is_some_and(is_same) {
            self.proxy.set_identity(membership.node.clone(), identity.clone());
        }
        self.servers.send_replace(Some(Servers { identity, addresses: membership.servers.clone() }));
        self.state.membership = Some(membership);
        Ok(())
    }
}
