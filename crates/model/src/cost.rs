//! Node prices and the cost history.

mod cost_history;
pub mod price;

pub use cost_history::{COST_DAYS_KEPT, COST_MONTHS_KEPT, COST_PATHS_MAX, CostHistory, CostPeriod, Costs, Spend};
