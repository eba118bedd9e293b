//! Metrics for costs and budgets. Only the leader exports them, because only it has the agents' measurements.

use cluster::cost::Allocation;
use cluster::{PathId, State, Timestamp};
use prometheus::{GaugeVec, Opts};
use wire::v3::cost::amount;

/// Returns the gauges for the apps and budgets within `scope`.
pub(crate) fn gauges(
    state: &State,
    allocation: &Allocation,
    scope: &PathId,
    now: Timestamp,
) -> prometheus::Result<Vec<GaugeVec>> {
    let gauge = |name: &str, help: &str, labels: &[&str]| GaugeVec::new(Opts::new(name, help), labels);
    let help = "Monthly cost of an app by kind: charged, or the price of what is reserved or used. Leader only.";
    let apps = gauge("ekiden_app_cost_per_month", help, &["app", "kind"])?;
    let help = "Monthly price of the nodes by kind: charged to apps, or idle. Leader only.";
    let cluster = gauge("ekiden_cost_per_month", help, &["kind"])?;
    let help = "Nodes by whether their price is known or unknown. Leader only.";
    let nodes = gauge("ekiden_cost_nodes", help, &["price"])?;
    let help = "A group's budget for the calendar month by kind: limit, spent so far, or forecast. Leader only.";
    let budgets = gauge("ekiden_budget", help, &["group", "kind"])?;
    nodes.with_label_values(&["known"]).set(allocation.n_priced as f64);
    nodes.with_label_values(&["unknown"]).set(allocation.unpriced.len() as f64);
    if allocation.n_priced > 0 {
        for (app, it) in allocation.apps_in(scope).filter(|(_, it)| !it.is_unknown()) {
            for (kind, money) in [("charged", it.spend.cost), ("reserved", it.spend.reserved), ("used", it.spend.used)]
            {
                apps.with_label_values(&[app.as_str(), kind]).set(amount(money).0);
            }
        }
        if scope.is_root() {
            cluster.with_label_values(&["apps"]).set(amount(allocation.total(scope).spend.cost).0);
            cluster.with_label_values(&["idle"]).set(amount(allocation.idle).0);
        }
    }
    for it in state.budget_reports(allocation, scope, now) {
        for (kind, money) in [("limit", it.budget.monthly), ("spent", it.spent), ("forecast", it.forecast)] {
            budgets.with_label_values(&[&it.path.to_string(), kind]).set(amount(money).0);
        }
    }
    Ok(vec![apps, cluster, nodes, budgets])
}
