//! `ekiden consolidate`: frees the nodes that the cluster does not need.
//!
//! The cordons are the only record of progress, so the command can stop at any point and continue later.

use super::drain;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::volume::moving;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Cell, Table, Tone};
use crate::text;
use clap::Args;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use wire::v3;

const PATH: &str = "/v3/consolidation";

/// Show which nodes the cluster does not need, and optionally drain them.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Consolidate {
    /// Drain the nodes one at a time and leave them cordoned
    #[arg(long)]
    apply: bool,
    /// Keep this node; repeatable
    #[arg(long = "keep", id = "node", value_name = "NODE", value_parser = text::id)]
    keep: Vec<String>,
    /// Also free nodes with volumes; each move stops an instance for a moment
    #[arg(long)]
    move_volumes: bool,
    /// The maximum time to wait for each node; its drain continues after a timeout
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = wire::time::parse_duration)]
    timeout: Duration,
}

const AFTER_HELP: &str = "\
The plan leaves enough capacity to lose any one of the remaining nodes. It keeps nodes that run a server, an edge \
gateway or a job, or that hold data, unless `--move-volumes` can move it. `--apply` cordons all nodes of the plan first, so that no instance moves twice, \
and checks the plan again before each drain. If you interrupt it, run it again to continue. The exit code is 8 if the \
cluster changed and a planned node had to stay.";

impl Consolidate {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = self.keep.iter().fold(Request::get(PATH), |request, node| request.with("keep", node));
        let (plan, value) = self.settled_plan(session, request, self.apply).await?;
        if session.is_json() {
            if !self.apply {
                return session.json(&value);
            }
        } else {
            print_plan(session, &plan)?;
        }
        if !self.apply {
            let is_pending = |it: &v3::FreedNode| !it.cordoned || !it.moves.is_empty();
            if plan.freed.iter().any(is_pending) || plan.kept.iter().any(|it| it.cordoned) {
                session.note("run the command again with `--apply` to carry out this plan");
            }
            return Ok(());
        }
        if !plan.freed.is_empty() {
            session.confirm(&format!("Drain {}?", text::count(plan.freed.len(), "node")))?;
            session.note("you can interrupt this command, and run it again to continue");
        }
        return_to_service(session, &plan).await?;
        for it in plan.freed.iter().filter(|it| !it.cordoned) {
            cordon(session, &it.node, false).await?;
        }
        let (result, value) =
            if plan.freed.is_empty() { (plan.clone(), value) } else { self.drain_all(session).await? };
        if session.is_json() {
            session.json(&value)?;
        }
        report_result(session, &plan, &result)
    }

    /// Drains the cordoned nodes, each after a new plan has confirmed it. Returns the last plan.
    async fn drain_all(&self, session: &mut Session<'_>) -> Result<(v3::Consolidation, Value)> {
        let mut empty = BTreeSet::new();
        'plans: loop {
            let request = Request::get(PATH).with_flag("cordoned", true);
            let (plan, value) = self.settled_plan(session, request, true).await?;
            return_to_service(session, &plan).await?;
            for id in plan.freed.iter().map(|it| &it.node) {
                if !empty.insert(id.clone()) {
                    continue;
                }
                if self.move_volumes {
                    moving::evacuate(session, id, moving::is_attached).await?;
                }
                let (node, _) = session.request::<v3::Node>(Request::get(super::path(id))).await?;
                let has_instances = node.n_instances > 0;
                if has_instances {
                    session.note(&format!("draining {id}"));
                    cordon(session, id, true).await?;
                    drain::wait_until_empty(session, id, self.timeout).await?;
                }
                if has_instances || node.cordon.is_some_and(|it| it.drain) {
                    cordon(session, id, false).await?;
                    continue 'plans;
                }
            }
            return Ok((plan, value));
        }
    }

    /// Requests a plan. If the server postpones it, waits or fails.
    async fn settled_plan(
        &self,
        session: &mut Session<'_>,
        request: Request,
        wait: bool,
    ) -> Result<(v3::Consolidation, Value)> {
        let request = request.with_flag("moveVolumes", self.move_volumes);
        let (begun, mut reported) = (Instant::now(), None);
        loop {
            let (plan, value) = session.request::<v3::Consolidation>(request.clone()).await?;
            let Some(why) = plan.postponed else { return Ok((plan, value)) };
            if !wait {
                let error = Error::new(Kind::Temporary, format!("cannot plan a consolidation now: {why}"));
                return Err(error.hint("try again when `ekiden status` shows no change in progress"));
            }
            let Some(rest) = self.timeout.checked_sub(begun.elapsed()) else {
                let help = "run the command again to continue, or return a node to service with `ekiden node uncordon`";
                return Err(Error::new(Kind::TimedOut, format!("timed out: {why}")).hint(help));
            };
            if reported.as_ref() != Some(&why) {
                session.note(&format!("waiting: {why}"));
                reported = Some(why);
            }
            tokio::time::sleep(session.intervals().poll.min(rest)).await;
        }
    }
}

async fn cordon(session: &Session<'_>, node: &str, drain: bool) -> Result<()> {
    let body = json!({ "drain": drain, "reason": v3::Consolidation::CORDON_REASON });
    session.request_empty(Request::put(format!("{}/cordon", super::path(node)), body.to_string())).await
}

/// Uncordons the nodes of an earlier plan that this one keeps.
async fn return_to_service(session: &mut Session<'_>, plan: &v3::Consolidation) -> Result<()> {
    for it in plan.kept.iter().filter(|it| it.cordoned) {
        session.request_empty(Request::delete(format!("{}/cordon", super::path(&it.node)))).await?;
        session.note_toned("! ", Tone::Busy, &format!("uncordoned {}: {}", it.node, it.reason));
    }
    Ok(())
}

fn print_plan(session: &mut Session<'_>, plan: &v3::Consolidation) -> Result<()> {
    let mut table = Table::new(&["NODE", "ACTION", "SAVING/MONTH", "DETAILS"]);
    for it in &plan.freed {
        let price = it.monthly_price.map_or_else(|| "-".to_owned(), |it| format!("{:.2}", it.0));
        table.row(vec![it.node.clone().into(), Cell::toned("free", Tone::Good), Cell::right(price), moves(it).into()]);
    }
    for it in &plan.kept {
        let action = if it.cordoned { Cell::toned("uncordon", Tone::Busy) } else { "keep".into() };
        table.row(vec![it.node.clone().into(), action, Cell::right("-"), it.reason.clone().into()]);
    }
    session.table(&table, "the cluster has no nodes")?;
    if plan.freed.is_empty() {
        session.note("no node can be freed");
    } else {
        let total = text::count(plan.freed.len() + plan.kept.len(), "node");
        session.note(&format!("{} of {total} can be freed{}", plan.freed.len(), saving(plan)));
    }
    Ok(())
}

/// Describes a node's moves, such as `/web moves to n1 (2), n2`.
fn moves(node: &v3::FreedNode) -> String {
    let to = |nodes: &BTreeMap<String, u32>| {
        let nodes = nodes.iter().map(|(node, n)| if *n == 1 { node.clone() } else { format!("{node} ({n})") });
        nodes.collect::<Vec<_>>().join(", ")
    };
    let moves: Vec<String> = node.moves.iter().map(|it| format!("{} moves to {}", it.app, to(&it.to))).collect();
    match (moves.is_empty(), node.cordoned) {
        (true, true) => "already cordoned, with nothing left to move".to_owned(),
        (true, false) => "nothing to move".to_owned(),
        (false, _) => moves.join("; "),
    }
}

/// Describes the saving, as the end of a sentence.
fn saving(plan: &v3::Consolidation) -> String {
    let n_unpriced = plan.freed.iter().filter(|it| it.monthly_price.is_none()).count();
    match plan.monthly_saving {
        None => "; set the agents' `price_per_hour` to see the saving".to_owned(),
        Some(saving) if n_unpriced == 0 => format!(", saving {:.2} per month", saving.0),
        Some(saving) => {
            format!(", saving {:.2} per month plus {} without a price", saving.0, text::count(n_unpriced, "node"))
        }
    }
}

fn report_result(session: &mut Session<'_>, plan: &v3::Consolidation, result: &v3::Consolidation) -> Result<()> {
    let freed: Vec<&str> = result.freed.iter().map(|it| it.node.as_str()).collect();
    if !freed.is_empty() {
        session.note_toned("✓ ", Tone::Good, &format!("empty and cordoned: {}", freed.join(", ")));
        session.note("to remove a node, shut it down and run `ekiden node remove NODE`");
    }
    let stayed: Vec<&str> = plan.freed.iter().map(|it| it.node.as_str()).filter(|it| !freed.contains(it)).collect();
    if stayed.is_empty() {
        return Ok(());
    }
    let error =
        Error::new(Kind::CannotPlace, format!("the cluster changed, so these nodes stay: {}", stayed.join(", ")));
    Err(error.hint("run `ekiden consolidate` for a new plan"))
}
