//! Reports on costs and budgets.

mod reports;
pub(crate) mod routes;
