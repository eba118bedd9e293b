//! Removes the stale Consul registrations of lost nodes.
//!
//! An agent normally deregisters its own services, but cannot if its host loses power. Consul keeps returning them
//! until it detects the failure, after about five seconds, and keeps them in its catalog for three days. So a leader
//! with a Consul agent configured removes the registrations of instances that it no longer waits for, as soon as their
//! replacements are healthy or Consul also considers the node dead.

use cluster::State;
use cluster::liveness::estate::{is_left_behind, is_made_up_for, left_behind};
use consul_agent::{Client, Error};
use control::ControlPlane as _;
use futures::future::try_join_all;
use link::causes::with_causes;
use scheduler::Control;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// How often the leader checks its local state for replaced instances.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// How often it queries Consul shortly after a change. Consul may detect the failure later, and does not respond if it
/// has lost its own leader too.
const ASK_EVERY: Duration = Duration::from_millis(500);
const FOR_A_WHILE: Duration = Duration::from_secs(30);

/// How often it queries Consul otherwise.
const NOW_AND_THEN: Duration = Duration::from_mins(1);

const AT_ONCE: usize = 16;

/// Removes stale registrations whenever this server is the leader. Never returns.
pub(crate) async fn settle(control: Control, consul: Client) {
    let (mut left, mut left_at, mut asked_at) = (Vec::new(), Instant::now(), Instant::now());
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        if !control.leadership().leading {
            continue;
        }
        let state = control.local();
        let now_left = left_behind(&state);
        let is_new = now_left != left;
        if is_new {
            (left, left_at) = (now_left, Instant::now());
        }
        let pause = if left_at.elapsed() < FOR_A_WHILE { ASK_EVERY } else { NOW_AND_THEN };
        if !is_new && asked_at.elapsed() < pause {
            continue;
        }
        asked_at = Instant::now();
        match strike_all(&state, &consul).await {
            Ok(0) => {}
            Ok(n) => tracing::info!(n, "removed stale Consul registrations of lost nodes"),
            // Log only at the slow rate.
            Err(error) if pause == NOW_AND_THEN => {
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
async fn strike_all(state: &State, consul: &Client) -> Result<usize, Error> {
    let mut n = 0;
    let dead = consul.dead_nodes().await?;
    let lost: BTreeSet<&str> =
        state.nodes().filter(|it| it.is_lost()).map(|it| it.description.address.as_str()).collect();
    let silent = if lost.is_empty() { BTreeSet::new() } else { consul.nodes_at(&lost).await? };
    for node in dead.union(&silent) {
        let services = consul.services_of(node).await?.unwrap_or_default();
        let may_go = |meta: &_| dead.contains(node) || is_made_up_for(state, meta);
        let old = services.iter().filter(|(_, it)| may_go(&it.meta) && is_left_behind(state, &it.meta));
        let old: Vec<&String> = old.map(|(id, _)| id).collect();
        for some in old.chunks(AT_ONCE) {
            n += try_join_all(some.iter().map(|id| consul.strike(node, id))).await?.len();
        }
    }
    Ok(n)
}
