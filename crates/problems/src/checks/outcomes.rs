//! Reports what the agents' and gateways' probes have found. Each is the cause of problems that earlier checks see.

mod gateways;
mod requests;
mod storage;

use super::Input;
use crate::Findings;
use cluster::State;
use model::operation::OperationKind;
use model::{App, AppId};

/// How long a change that a user has asked for may interrupt an app before that is a problem.
const PLANNED_HOLD_S: u64 = 300;

/// How many direct and indirect dependencies are examined.
const DEPENDENCIES_MAX: usize = 32;

/// How many items a message names.
const NAMED_MAX: usize = 3;

pub(super) fn check(input: Input<'_>, found: &mut Findings) {
    storage::check(input, found);
    let unreachable = gateways::check(input, found);
    requests::check(input, &unreachable, found);
}

/// Returns whether a planned change may have stopped or paused the app's instances.
fn is_interrupted_by_plan(state: &State, app: &App) -> bool {
    use OperationKind::{Dump, Failover, Restore, Verification};
    let is_planned = |kind| !matches!(kind, Dump | Verification | Failover | Restore);
    // A cluster has no operation records until all its servers are upgraded.
    app.deployment.is_some()
        || state
            .operations_of(&app.id)
            .any(|operation| operation.is_running() && !operation.is_restarting() && is_planned(operation.kind))
}

/// Returns the app, followed by the apps that it depends on.
fn with_dependencies<'a>(state: &'a State, app: &'a App) -> Vec<&'a App> {
    let (mut apps, mut n_visited) = (vec![app], 0);
    while let Some(next) = apps.get(n_visited).copied() {
        n_visited += 1;
        for path in &next.current.spec.policy.dependencies {
            let single = AppId::parse(path.as_str()).ok().and_then(|id| state.live_app(&id));
            for other in single.into_iter().chain(state.apps_in(path)).take(DEPENDENCIES_MAX) {
                if apps.len() <= DEPENDENCIES_MAX && !other.is_job() && apps.iter().all(|known| known.id != other.id) {
                    apps.push(other);
                }
            }
        }
    }
    apps
}

/// Formats `a, b, c and 2 more`.
fn some_of<T: ToString>(items: impl ExactSizeIterator<Item = T>) -> String {
    let n_more = items.len().saturating_sub(NAMED_MAX);
    let named = items.take(NAMED_MAX).map(|item| item.to_string()).collect::<Vec<_>>().join(", ");
    if n_more == 0 { named } else { format!("{named} and {n_more} more") }
}

#[cfg(test)]
mod tests;
