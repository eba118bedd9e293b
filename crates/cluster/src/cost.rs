//! What apps cost, from the prices of the nodes.
//!
//! | Module | Purpose |
//! |---|---|
//! | `allocation` | Divides each node's price among its instances and idle capacity |
//! | `grouping` | Totals by app, group, environment or label |
//! | `rates` | Estimates for definitions, at the cluster's average prices |
//! | `budgets` | Spending against budgets |
//! | [`right_sizing`] | Recommended CPU and memory |

mod allocation;
mod budgets;
mod grouping;
mod rates;
pub mod right_sizing;

pub use allocation::{Allocation, Charge, Measurements};
pub use budgets::{BudgetReport, BudgetStatus};
pub use grouping::{Grouping, ParseGroupingError};
pub use rates::{Rates, steady_resources};

use crate::state::State;
use model::price::Money;

/// Splits a node's price into the parts for its CPU and its memory.
fn split(state: &State, price: Money) -> (Money, Money) {
    let cpu = price.share(state.settings().cost_cpu_percent.min(100).into(), 100);
    (cpu, price.minus(cpu))
}
