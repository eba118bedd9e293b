//! What lost nodes left in Consul.
//!
//! A node's own agent deletes its entries; that of a machine without power deletes nothing. Consul goes on naming them to
//! everybody until it notices, which takes it some five seconds, and to whoever reads its catalog for three days. So a
//! leader that has a Consul agent at hand deletes those whose instances are not waited for: as soon as others serve in their
//! place, or Consul too holds the node for dead.

use cluster::State;
use cluster::liveness::estate::{is_left_behind, is_made_up_for, left_behind};
use consul_agent::{Client, Error};
use control::ControlPlane as _;
use futures::future::try_join_all;
use link::causes::with_causes;
use scheduler::Control;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// So often the leader looks whether others serve in the place of what was lost. It asks nobody for that.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// For a while after that has changed it asks Consul as often as that: it may notice later, and answers nobody where it lost
/// its own leader as well.
const ASK_EVERY: Duration = Duration::from_millis(500);
const FOR_A_WHILE: Duration = Duration::from_secs(30);

/// And so often otherwise.
const NOW_AND_THEN: Duration = Duration::from_mins(1);

/// So many entries are deleted at a time.
const AT_ONCE: usize = 16;

/// Deletes what lost nodes left, whenever this member leads, for ever.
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
            Ok(n) => tracing::info!(n, "deleted from Consul what lost nodes left"),
            // Once in a while is often enough to say so.
            Err(error) if pause == NOW_AND_THEN => {
                tracing::warn!(error = with_causes(&error), "what lost nodes left in Consul cannot be deleted yet");
            }
            Err(_) => {}
        }
    }
}

/// Deletes all that was left behind; returns how many entries.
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
