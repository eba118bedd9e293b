//! `ekiden node breaker`: the node-loss circuit breaker.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use clap::{Args, Subcommand};
use wire::v3;

/// The subcommands of `ekiden node breaker`.
#[derive(Clone, Debug, Subcommand)]
pub enum Breaker {
    /// Show the breaker's state and the unresponsive nodes
    Show(Show),
    /// Mark unresponsive nodes lost and replace their instances
    Force(Force),
}

/// Show the breaker's state. It opens when more than half of at least four nodes are unresponsive. No node is then
/// marked lost, because the leader may be the one that is cut off.
#[derive(Clone, Debug, Args)]
pub struct Show {}

/// Mark unresponsive nodes lost although the breaker is open. It still applies to other nodes. Their instances are
/// replaced elsewhere; any that are still running are stopped once their node returns and the replacements are healthy.
#[derive(Clone, Debug, Args)]
pub struct Force {
    /// The nodes to mark lost [default: all unresponsive nodes]
    #[arg(value_name = "NODE", value_parser = text::id)]
    node: Vec<String>,
}

impl Breaker {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, mut value) = session.request::<v3::NodeList>(Request::get("/v3/nodes")).await?;
        let it = list.breaker;
        match self {
            Self::Show(_) if session.is_json() => return session.json(&value["breaker"].take()),
            Self::Show(_) => print_state(session, &it),
            Self::Force(force) if !it.open && force.node.is_empty() => {
                print_state(session, &it);
                session.note("no node was marked lost");
                return change::done(session, change::UNCHANGED);
            }
            Self::Force(force) if !it.open => return Err(not_marked_lost(&force.node, "the breaker is closed")),
            Self::Force(force) => return force.run(session, &it).await,
        }
        if it.open {
            session.note(
                "   if the network is down: fix it; nothing has been changed, and the nodes return within seconds",
            );
            session.note("   if only the leader is cut off: run `ekiden cluster leader step-down`");
            session.note("   if the nodes are lost: run `ekiden node breaker force` to replace their instances");
        }
        Ok(())
    }
}

impl Force {
    async fn run(&self, session: &mut Session<'_>, it: &v3::Breaker) -> Result<()> {
        print_state(session, it);
        let meant = if self.node.is_empty() { &it.silent } else { &self.node };
        session.confirm(&format!("Mark {} as lost and replace their instances?", meant.join(", ")))?;
        let request = self.node.iter().fold(Request::post("/v3/breaker/force", ""), |it, node| it.with("node", node));
        let (given_up, _) = session.request::<v3::BreakerForceResponse>(request).await?;
        session.note(&format!("marked lost: {}", given_up.nodes.join(", ")));
        let skipped: Vec<_> = self.node.iter().filter(|it| !given_up.nodes.contains(it)).cloned().collect();
        if !skipped.is_empty() {
            return Err(not_marked_lost(&skipped, "the breaker applies only to unresponsive nodes"));
        }
        change::done(session, "given up")
    }
}

fn not_marked_lost(nodes: &[String], why: &str) -> Error {
    let err = Error::new(Kind::NotFound, format!("did not mark {} as lost: {why}", nodes.join(", ")));
    err.hint("`ekiden node list` shows the status of each node")
}

fn print_state(session: &mut Session<'_>, it: &v3::Breaker) {
    let Some(since) = &it.since else {
        return session.note_toned(
            "✓ ",
            Tone::Good,
            "the breaker is closed: unresponsive nodes are marked lost automatically",
        );
    };
    let n = text::count(it.n_instances as usize, "instance");
    let (silent, all) = (it.silent.len(), it.n_nodes);
    let what = format!(
        "the breaker is open: {silent} of {all} nodes have been unresponsive since {since}; not replacing their {n}"
    );
    session.note_toned("! ", Tone::Bad, &what);
    session.note(&format!("   unresponsive: {}", it.silent.join(", ")));
}
