//! Renders consolidation plans.

use cluster::dry_run::consolidation::{Blocker, Consolidation, Postponed, Shortfall, is_marked};
use cluster::scheduling::place::PlacementFilter;
use cluster::{Node, NodeStatus, State};
use wire::v3::cost::amount;
use wire::v3::{self, ConsolidationBlocker as Kind};

/// Renders a consolidation plan, or the reason why there is none.
pub fn consolidation(state: &State, plan: &Result<Consolidation, Postponed>) -> v3::Consolidation {
    let plan = match plan {
        Ok(plan) => plan,
        Err(why) => return v3::Consolidation { postponed: Some(postponed(why)), ..v3::Consolidation::default() },
    };
    let freed = plan.freed.iter().filter_map(|(id, moves)| {
        let node = state.node(id)?;
        let moves = moves.iter().map(|(app, to)| v3::Move {
            app: app.to_string(),
            to: to.iter().map(|(node, n)| (node.to_string(), *n)).collect(),
        });
        let monthly_price = node.price_per_month().map(amount);
        Some(v3::FreedNode { node: id.to_string(), cordoned: is_marked(node), moves: moves.collect(), monthly_price })
    });
    let kept = plan.kept.iter().filter_map(|(id, why)| {
        let node = state.node(id)?;
        let (blocker, reason) = blocker(node, why);
        Some(v3::KeptNode { node: id.to_string(), cordoned: is_marked(node), blocker, reason })
    });
    let monthly_saving = plan.monthly_saving(state).map(amount);
    v3::Consolidation { freed: freed.collect(), kept: kept.collect(), monthly_saving, postponed: None }
}

fn postponed(why: &Postponed) -> String {
    match why {
        Postponed::Deployment(id) => format!("deployment {id} is in progress"),
        Postponed::Waiting(app) => format!("{app} is missing instances"),
        Postponed::Moving(node) => format!("instances on {node} are waiting to be moved or replaced"),
    }
}

fn blocker(node: &Node, why: &Blocker) -> (Kind, String) {
    match why {
        Blocker::Requested => (Kind::Requested, "excluded on request".to_owned()),
        Blocker::Unavailable => (Kind::Unavailable, unavailable(node)),
        Blocker::Server(id) => (Kind::Server, format!("runs server {id}")),
        Blocker::Edge => (Kind::Edge, "its gateway receives public traffic".to_owned()),
        Blocker::Volume(app) => (Kind::Volume, format!("holds a volume of {app}")),
        Blocker::HostPath(app, path) => (Kind::Volume, format!("{app} writes to the host path {path}")),
        Blocker::Job(app) => (Kind::Job, format!("job {app} is running")),
        Blocker::Orphans => (Kind::Orphans, "has orphaned containers; see `ekiden node orphan list`".to_owned()),
        Blocker::Locked(app) => (Kind::App, format!("{app} is locked or pinned")),
        Blocker::Downtime(app) => (Kind::App, format!("{app} would stop before its replacement starts")),
        Blocker::Placement(it) => {
            let is_short = it.lacks_capacity || it.example.as_ref().is_some_and(|it| is_amount(&it.1));
            let kind = if is_short { Kind::Capacity } else { Kind::Constraint };
            (kind, format!("without it, {} would fit on no node{}", it.app, example(it)))
        }
        Blocker::Failover(lost, it) => {
            (Kind::Failover, format!("without it, losing {lost} would leave {} waiting{}", it.app, example(it)))
        }
        Blocker::TooFewNodes => (Kind::Failover, "at least two schedulable nodes must remain".to_owned()),
        Blocker::Limit => (Kind::Limit, "not evaluated: the search reached its work limit".to_owned()),
    }
}

fn unavailable(node: &Node) -> String {
    match (&node.status, &node.cordon) {
        (NodeStatus::Degraded { reason }, _) => format!("the node is degraded: {reason}"),
        (NodeStatus::Ready, Some(cordon)) => format!("the node {}", cordon.describe()),
        _ => "the node is lost".to_owned(),
    }
}

fn example(shortfall: &Shortfall) -> String {
    match &shortfall.example {
        Some((node, it @ PlacementFilter::Constraint(_))) => format!(" ({node} fails {})", it.shortfall()),
        Some((node, PlacementFilter::Port(port))) => format!(" (host port {port} is in use on {node})"),
        Some((node, it)) => format!(" ({node} lacks {})", it.shortfall()),
        None => String::new(),
    }
}

const fn is_amount(filter: &PlacementFilter) -> bool {
    matches!(filter, PlacementFilter::Cpus(_) | PlacementFilter::Memory(_) | PlacementFilter::Disk(_))
}
