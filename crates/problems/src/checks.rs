//! The checks. They run every few seconds on the leader, so they visit the instances only of apps that have a problem.

mod apps;
mod availability;
mod backups;
mod budgets;
mod capacity;
mod certificates;
mod deployments;
mod edge_dns;
mod isolation;
mod nodes;
mod notifications;
mod operations;
mod outcomes;
mod recovery;
mod replicas;
mod routes;
mod servers;
mod store_backups;
mod store_writes;
mod volumes;

pub use store_writes::needs_store_test;

use crate::findings::Findings;
use crate::observations::Observations;
use cluster::State;
use model::ClusterTime;

/// A gateway that has missed three reports may be down, although its connection is still open.
const GATEWAY_SILENT_MS: u64 = 6_000;

/// The arguments of a check.
#[derive(Clone, Copy)]
struct Input<'a> {
    state: &'a State,
    seen: &'a Observations,
    now: ClusterTime,
}

/// Returns the conditions that hold at `now`.
pub fn problems(state: &State, observations: &Observations, now: ClusterTime) -> Findings {
    let (input, mut found) = (Input { state, seen: observations, now }, Findings::default());
    apps::check(input, &mut found);
    backups::check(input, &mut found);
    budgets::check(input, &mut found);
    capacity::check(input, &mut found);
    certificates::check(input, &mut found);
    deployments::check(input, &mut found);
    edge_dns::check(input, &mut found);
    isolation::check(input, &mut found);
    recovery::check(input, &mut found);
    routes::check(input, &mut found);
    servers::check(input, &mut found);
    store_backups::check(input, &mut found);
    volumes::check(input, &mut found);
    store_writes::check(input, &mut found);
    nodes::check(input, &mut found);
    // A check that attributes other checks' problems to its own must run after them.
    operations::check(input, &mut found);
    outcomes::check(input, &mut found);
    notifications::check(input, &mut found);
    found.withhold_unsafe_fixes();
    found
}

/// Returns whether this is the job of `ekiden run APP -- COMMAND` or of a build, whose user sees the result. Only its
/// group's name shows that.
pub fn is_one_off_command(app: &str) -> bool {
    let suffix = app.rsplit('/').nth(1).and_then(|group| group.strip_prefix("run-"));
    suffix.is_some_and(|suffix| suffix.len() == 8 && suffix.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Formats `1 node` or `3 nodes`.
fn count(n: usize, noun: &str) -> String {
    format!("{n} {noun}{}", if n == 1 { "" } else { "s" })
}

/// Appends a reason after a colon, if there is one.
fn with_reason(what: &str, reason: Option<&str>) -> String {
    reason.map_or_else(|| what.to_owned(), |reason| format!("{what}: {reason}"))
}

/// Returns the distinct IDs of these apps, in order.
pub(crate) fn names<'a>(apps: impl Iterator<Item = &'a model::AppId>) -> Vec<String> {
    apps.collect::<std::collections::BTreeSet<_>>().into_iter().map(ToString::to_string).collect()
}
