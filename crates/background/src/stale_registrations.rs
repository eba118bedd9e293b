//! Removes the stale Consul registrations of lost nodes.
//!
//! An agent normally deregisters its own services, but cannot if its host loses power. Consul keeps returning them
//! until it detects the failure, after about five seconds, and keeps them in its catalog for three days. So a leader
//! with a Consul agent configured removes the registrations of instances that it no longer waits for, as soon as their
//! replacements are healthy or Consul also considers the node dead.

use crate::runner::{RunsOn, Task};
use cluster::liveness::stale_registrations::{is_replaced, is_stale, lost_node_counts};
use cluster::{NodeId, State};
use consul_agent::{Client, Error};
use control::{ControlPlane, Freshness};
use futures::future::try_join_all;
use link::causes::with_causes;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How often Consul is queried shortly after a change. Consul may detect the failure later, and does not respond if it
/// has lost its own leader too.
const FAST_QUERY_INTERVAL: Duration = Duration::from_millis(500);
const FAST_QUERY_PERIOD: Duration = Duration::from_secs(30);

/// How often Consul is queried otherwise.
const SLOW_QUERY_INTERVAL: Duration = Duration::from_mins(1);

const MAX_CONCURRENT_DELETES: usize = 16;

pub struct RegistrationCleaner {
    control: Arc<dyn ControlPlane>,
    consul: Client,
    /// The result of [`lost_node_counts`] at the last check.
    lost: Vec<(NodeId, usize, usize)>,
    changed_at: Instant,
    queried_at: Instant,
}

impl RegistrationCleaner {
    pub fn new(control: Arc<dyn ControlPlane>, consul: Client) -> Self {
        Self { control, consul, lost: Vec::new(), changed_at: Instant::now(), queried_at: Instant::now() }
    }
}

impl Task for RegistrationCleaner {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    /// How often the local state is checked for replaced instances.
    const INTERVAL: Duration = Duration::from_millis(100);

    async fn run(&mut self) {
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        let lost = lost_node_counts(&state);
        let is_new = lost != self.lost;
        if is_new {
            self.lost = lost;
            self.changed_at = Instant::now();
        }
        let is_recent = self.changed_at.elapsed() < FAST_QUERY_PERIOD;
        let pause = if is_recent { FAST_QUERY_INTERVAL } else { SLOW_QUERY_INTERVAL };
        if !is_new && self.queried_at.elapsed() < pause {
            return;
        }
        self.queried_at = Instant::now();
        match deregister_stale(&state, &self.consul).await {
            Ok(0) => {}
            Ok(n) => tracing::info!(n, "removed stale Consul registrations of lost nodes"),
            // Log only at the slow rate.
            Err(error) if !is_recent => {
                tracing::warn!(
                    error = with_causes(&error),
                    "cannot remove stale Consul registrations of lost nodes; will retry"
                );
            }
            Err(_) => {}
        }
    }
}

/// Removes all stale registrations and returns their count.
async fn deregister_stale(state: &State, consul: &Client) -> Result<usize, Error> {
    let mut n = 0;
    let dead = consul.dead_nodes().await?;
    let lost: BTreeSet<&str> =
        state.nodes().filter(|it| it.is_lost()).map(|it| it.description.address.as_str()).collect();
    let silent = if lost.is_empty() { BTreeSet::new() } else { consul.nodes_at(&lost).await? };
    for node in dead.union(&silent) {
        let services = consul.services_of(node).await?.unwrap_or_default();
        let may_go = |meta: &_| dead.contains(node) || is_replaced(state, meta);
        let old = services.iter().filter(|(_, it)| may_go(&it.meta) && is_stale(state, &it.meta));
        let old: Vec<&String> = old.map(|(id, _)| id).collect();
        for some in old.chunks(MAX_CONCURRENT_DELETES) {
            n += try_join_all(some.iter().map(|id| consul.deregister_from_catalog(node, id))).await?.len();
        }
    }
    Ok(n)
}
