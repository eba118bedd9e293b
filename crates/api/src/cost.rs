//! Costs and budgets: reports, and the task that records the history.

mod recorder;
mod reports;
pub(crate) mod routes;
