//! Removes the stale Consul registrations of lost nodes.
//!
//! An agent normally deregisters its own services, but cannot if its host loses power. Consul keeps returning them
//! until it detects the failure, after about five seconds, and keeps them in its catalog for three days. So a leader
//! with a Consul agent configured removes the registrations of instances that it no longer waits for, as soon as their
//! replacements are healthy or Consul also considers the node dead.

use cluster::State;
use cluster::liveness::stale_registrations::{is_replaced, is_stale, lost_node_counts};
use consul_agent::{Client, Error};
use control::ControlPlane as _;
use futures::future::try_join_all;
use link::causes::with_causes;
use scheduler::Control;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// How often the leader checks its local state for replaced instances.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// How often it queries Consul shortly after a change. Consul may detect the failure later, and does not respond if it
/// has lost its own leader too.
const FAST_QUERY_INTERVAL: Duration = Duration::from_millis(500);
const FAST_QUERY_PERIOD: Duration = Duration::from_secs(30);

/// How often it queries Consul otherwise.
const SLOW_QUERY_INTERVAL: Duration = Duration::from_mins(1);

const MAX_CONCURRENT_DELETES: usize = 16;

/// Removes stale registrations whenever this server is the leader. Never returns.
pub(crate) async fn run(control: Control, consul: Client) {
    let (mut left, mut left_at, mut asked_at) = (Vec::new(), Instant::now(), Instant::now());
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if !control.leadership().leading {
            continue;
        }
        let state = control.local();
        let now_left = lost_node_counts(&state);
        let is_new = now_left != left;
        if is_new {
            (left, left_at) = (now_left, Instant::now());
        }
        let pause = if left_at.elapsed() < FAST_QUERY_PERIOD { FAST_QUERY_INTERVAL } else { SLOW_QUERY_INTERVAL };
        if !is_new && asked_at.elapsed() < pause {
            continue;
        }
        asked_at = Instant::now();
        match deregister_stale(&state, &consul).await {
            Ok(0) => {}
            Ok(n) => tracing::info!(n, "removed stale Consul registrations of lost nodes"),
            // Log only at the slow rate.
            Err(error) if pause == SLOW_QUERY_INTERVAL => {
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
