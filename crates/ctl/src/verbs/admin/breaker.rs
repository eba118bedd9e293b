//! `ekiden breaker`: the guard against giving up most nodes at once.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use crate::verbs::change;
use clap::{Args, Subcommand};
use wire::v3;

/// What is to be done with the guard.
#[derive(Clone, Debug, Subcommand)]
pub enum Breaker {
    /// Say whether silent nodes are given up, and which are not
    Show(Show),
    /// Say that silent nodes are lost indeed: what ran there is replaced
    Force(Force),
}

/// Say whether silent nodes are given up. While more than half of four or more are silent at once none is: it may be the leader
/// who is cut off from them.
#[derive(Clone, Debug, Args)]
pub struct Show {}

/// Give up silent nodes that the breaker holds, once; it stays for others. Their instances are replaced elsewhere, and those
/// that run there all the same end when their node is back and others serve.
#[derive(Clone, Debug, Args)]
pub struct Force {
    /// Their names; all that are silent where none is named
    #[arg(value_name = "NODE", value_parser = text::id)]
    node: Vec<String>,
}

impl Breaker {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, mut value) = session.ask::<v3::NodeList>(Request::get("/v3/nodes")).await?;
        let it = list.breaker;
        match self {
            Self::Show(_) if session.is_json() => return session.json(&value["breaker"].take()),
            Self::Show(_) => tell(session, &it),
            Self::Force(force) if !it.open && force.node.is_empty() => {
                tell(session, &it);
                session.note("no node was marked lost");
                return change::done(session, change::UNCHANGED);
            }
            Self::Force(force) if !it.open => return Err(not_marked_lost(&force.node, "the breaker is closed")),
            Self::Force(force) => return force.run(session, &it).await,
        }
        if it.open {
            session.note("   the network is broken: mend it, and they are back within seconds; nothing was touched");
            session.note("   the leader alone is cut off: `ekiden leader abdicate`");
            session.note("   they are lost indeed: `ekiden breaker force` replaces what ran there");
        }
        Ok(())
    }
}

impl Force {
    async fn run(&self, session: &mut Session<'_>, it: &v3::Breaker) -> Result<()> {
        tell(session, it);
        let meant = if self.node.is_empty() { &it.silent } else { &self.node };
        session.confirm(&format!("Give up {}, and replace what ran there?", meant.join(", ")))?;
        let request = self.node.iter().fold(Request::post("/v3/breaker/force", ""), |it, node| it.with("node", node));
        let (given_up, _) = session.ask::<v3::GivenUp>(request).await?;
        session.note(&format!("given up: {}", given_up.nodes.join(", ")));
        let skipped: Vec<_> = self.node.iter().filter(|it| !given_up.nodes.contains(it)).cloned().collect();
        if !skipped.is_empty() {
            return Err(not_marked_lost(&skipped, "the breaker holds only unresponsive nodes"));
        }
        change::done(session, "given up")
    }
}

fn not_marked_lost(nodes: &[String], why: &str) -> Error {
    let err = Error::new(Kind::NotFound, format!("did not mark {} as lost: {why}", nodes.join(", ")));
    err.hint("`ekiden node list` shows the status of each node")
}

fn tell(session: &mut Session<'_>, it: &v3::Breaker) {
    let Some(since) = &it.since else {
        return session.note_toned("✓ ", Tone::Good, "the breaker is closed: silent nodes are given up by themselves");
    };
    let n = text::count(it.n_instances as usize, "instance");
    let (silent, all) = (it.silent.len(), it.n_nodes);
    let what = format!(
        "the breaker is open: {silent} of {all} nodes are silent since {since}, and nothing replaces the {n} there"
    );
    session.note_toned("! ", Tone::Bad, &what);
    session.note(&format!("   silent: {}", it.silent.join(", ")));
}
