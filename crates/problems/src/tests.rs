//! Tests of the checks and the list, on the real state machine and planner.

mod incidents;
mod kinds;
mod routine;

use wire::v3::ProblemList;

const WEB: &str = "/shop/web";
const DB: &str = "/shop/db";

/// Returns the keys of the causes that need attention.
fn causes(list: &ProblemList) -> Vec<String> {
    list.problems.iter().filter(|problem| problem.needs_attention()).map(|problem| problem.key.clone()).collect()
}
