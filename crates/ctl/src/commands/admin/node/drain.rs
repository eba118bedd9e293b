//! `ekiden node drain`.

use super::cordon::CordonOptions;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::image;
use crate::commands::apps::volume::moving;
use crate::error::{Error, Kind, Result};
use crate::follow::operations;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use std::time::{Duration, Instant};
use wire::v3;

/// Cordon a node and move its instances to other nodes.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Drain {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    id: String,
    #[command(flatten)]
    terms: CordonOptions,
    /// Show the planned moves without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Return immediately, while the instances move
    #[arg(long, conflicts_with = "dry_run")]
    no_wait: bool,
    /// Also move the volumes, one at a time; each move stops an instance for a moment
    #[arg(long, conflicts_with = "no_wait")]
    move_volumes: bool,
    /// The maximum time to wait; the drain continues after a timeout
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = wire::time::parse_duration)]
    timeout: Duration,
}

const AFTER_HELP: &str = "\
Each instance stops only once its replacement is healthy on another node, so no app drops below its minimum healthy \
capacity. Instances that cannot move are listed first with the reason. They stay on the node, and the command exits \
with code 8. `ekiden node uncordon` cancels the drain.";

/// Waits until a draining node has no instances. Fails if some cannot move.
pub(super) async fn wait_until_empty(session: &mut Session<'_>, id: &str, timeout: Duration) -> Result<()> {
    Drain { move_volumes: false, timeout, ..Drain::with_volumes(id) }.follow(session).await
}

impl Drain {
    /// Returns a drain that also moves the node's volumes.
    pub(crate) fn with_volumes(id: &str) -> Self {
        let (terms, timeout) = (CordonOptions::default(), Duration::from_mins(10));
        Self { id: id.to_owned(), terms, dry_run: false, no_wait: false, move_volumes: true, timeout }
    }

    /// Prints what the drain would move.
    pub(crate) async fn show(&self, session: &mut Session<'_>) -> Result<()> {
        let (plan, _) = self.plan(session).await?;
        self.print_plan(session, &plan);
        Ok(())
    }

    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (plan, value) = self.plan(session).await?;
        let n_moving: u32 = plan.moves.iter().flat_map(|it| it.to.values()).sum();
        if self.dry_run && session.is_json() {
            return session.json(&value);
        }
        self.print_plan(session, &plan);
        if self.dry_run {
            return Ok(());
        }
        if n_moving > 0 || !plan.stays.is_empty() || !plan.replicas.is_empty() {
            session.confirm(&format!("Drain {}?", self.id))?;
        }
        self.carry_out(session).await
    }

    /// Drains the node without asking.
    pub(crate) async fn carry_out(&self, session: &mut Session<'_>) -> Result<()> {
        self.terms.cordon(session, &self.id, true).await?;
        if self.no_wait {
            session.note(&format!("draining {}", self.id));
            return Ok(());
        }
        if self.move_volumes {
            moving::evacuate(session, &self.id, moving::is_attached).await?;
        }
        self.follow(session).await
    }

    async fn plan(&self, session: &Session<'_>) -> Result<(v3::Drain, serde_json::Value)> {
        session.request(Request::get(format!("{}/drain", super::path(&self.id)))).await
    }

    fn print_plan(&self, session: &mut Session<'_>, plan: &v3::Drain) {
        if plan.moves.is_empty() && plan.stays.is_empty() && plan.replicas.is_empty() {
            session.note(&format!("{} has no instances to move", self.id));
        }
        for service in &plan.replicas {
            let action = if self.move_volumes { "moves its replica" } else { "stops its replica here" };
            session.note(&format!("{service}  {action}, after a switchover if that is the primary"));
        }
        for it in &plan.moves {
            let to = it.to.iter().map(|(node, n)| if *n == 1 { node.clone() } else { format!("{node} ({n})") });
            session.note(&format!("{}  moves to {}", it.app, to.collect::<Vec<_>>().join(", ")));
        }
        for it in &plan.stays {
            if it.can_move_volumes && self.move_volumes {
                session.note(&format!("{}  moves with its volumes", it.app));
                continue;
            }
            let n = text::count(it.instances as usize, "instance");
            session.note_toned("! ", Tone::Busy, &format!("{}  {n} cannot move: {}", it.app, it.why));
            if it.can_move_volumes {
                session.note(&format!("   `ekiden node drain {} --move-volumes` moves them too", self.id));
            }
            if let Some(first) = it.suggestions.first() {
                let how = first.command.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
                session.note(&format!("   it could move with {}{how}", first.what));
            }
        }
    }

    /// Waits until no movable instances are left.
    async fn follow(&self, session: &mut Session<'_>) -> Result<()> {
        let begun = Instant::now();
        let mut reported = None;
        // The operation goes on while instances that cannot move remain, so the node decides when to stop waiting.
        let emptied = operations::until_ended(session, None, Some(self.timeout), async |session, _| {
            let (node, _) = session.request::<v3::Node>(Request::get(super::path(&self.id))).await?;
            let left = node.n_instances;
            if left == 0 {
                return Ok(Some(()));
            }
            if node.cordon.as_ref().is_none_or(|it| !it.drain) {
                return Err(Error::new(Kind::Superseded, format!("the drain of {} was cancelled", self.id)));
            }
            if reported != Some(left) {
                session.note(&format!("{} on {}", text::count(left as usize, "instance"), self.id));
                // The server simulates the drain to build this plan, so request it only after a change.
                let (plan, _) = self.plan(session).await?;
                reported = Some(left);
                let stay: u32 = plan.stays.iter().map(|it| it.instances).sum();
                if stay >= left {
                    self.print_plan(session, &plan);
                    let what = format!("{} on {} cannot move", text::count(stay as usize, "instance"), self.id);
                    return Err(Error::new(Kind::CannotPlace, what).hint("the node stays cordoned"));
                }
            }
            Ok(None)
        });
        if emptied.await?.is_none() {
            let left = reported.map_or_else(|| "instances".to_owned(), |left| text::count(left as usize, "instance"));
            let help = format!("the drain continues; cancel it with `ekiden node uncordon {}`", self.id);
            return Err(Error::new(Kind::TimedOut, format!("{} still has {left}", self.id)).hint(help));
        }
        image::wait_until_copied(session, &self.id, self.timeout.saturating_sub(begun.elapsed())).await?;
        session.note_toned("✓ ", Tone::Good, &format!("{} is empty", self.id));
        Ok(())
    }
}
