//! `ekiden rebalance`: fills nodes that are emptier than others.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use wire::v3;

const PATH: &str = "/v3/rebalance";

/// Move instances to nodes that are better for them, such as one that has come back empty.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Rebalance {
    /// Say what would be done, and do nothing
    #[arg(long, alias = "plan")]
    dry_run: bool,
    /// Have those stay that were told to move before, and have no successor yet
    #[arg(long, conflicts_with = "dry_run")]
    cancel: bool,
    /// End at once, while the instances move
    #[arg(long, conflicts_with_all = ["dry_run", "cancel"])]
    no_wait: bool,
    /// Wait for so long at most; the instances go on moving
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = wire::time::parse_duration)]
    timeout: Duration,
}

const AFTER_HELP: &str = "\
Nothing that runs is moved by itself. It says first which instances would go where, what is better then, and what cannot \
go. An instance ends when its successor serves elsewhere, so that no app ever has fewer than it wants. Where something would \
still be better off elsewhere at the end, that is exit code 8.";

impl Rebalance {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if self.cancel {
            session.tell_empty(Request::delete(PATH)).await?;
            session.note("nothing more moves");
            return Ok(());
        }
        let (plan, value) = plan(session).await?;
        if self.dry_run && session.is_json() {
            return session.json(&value);
        }
        tell(session, &plan);
        if self.dry_run || (plan.moves.is_empty() && plan.moving == 0) {
            return Ok(());
        }
        if plan.moving == 0 {
            let n = text::count(plan.moves.len(), "instance");
            session.confirm(&format!("Move {n}?"))?;
            let instances: Vec<_> = plan.moves.iter().map(|it| &it.instance).collect();
            let order = json!({ "instances": instances });
            session.ask::<v3::Rebalance>(Request::post(PATH, order.to_string())).await?;
        }
        if self.no_wait {
            return Ok(());
        }
        self.follow(session).await
    }

    /// Waits until all have gone that were told to.
    async fn follow(&self, session: &mut Session<'_>) -> Result<()> {
        let begun = Instant::now();
        let mut told = None;
        loop {
            let (plan, _) = plan(session).await?;
            if plan.moving == 0 {
                return end(session, &plan);
            }
            let left = text::count(plan.moving as usize, "instance");
            if told.replace(plan.moving) != Some(plan.moving) {
                session.note(&format!("{left} to go"));
            }
            let Some(rest) = self.timeout.checked_sub(begun.elapsed()) else {
                let help = "they go on moving; `ekiden rebalance --cancel` would end that";
                return Err(Error::new(Kind::TimedOut, format!("{left} are still to go")).hint(help));
            };
            tokio::time::sleep(session.pace().look.min(rest)).await;
        }
    }
}

async fn plan(session: &Session<'_>) -> Result<(v3::Rebalance, Value)> {
    session.ask(Request::get(PATH)).await
}

fn tell(session: &mut Session<'_>, plan: &v3::Rebalance) {
    if plan.moving > 0 {
        session.note(&format!("{} were told to move before", text::count(plan.moving as usize, "instance")));
    } else if plan.moves.is_empty() {
        session.note_toned("✓ ", Tone::Good, "no instance would be much better off elsewhere");
    }
    for it in &plan.moves {
        session.note(&format!("{}  goes from {} to {}: {}", it.app, it.from, it.to, it.why));
    }
    for it in &plan.stays {
        session.note_toned("! ", Tone::Busy, &format!("{}  stays: {}", it.app, it.why));
    }
}

/// All were told have gone, or stay because that had lost its sense.
fn end(session: &mut Session<'_>, plan: &v3::Rebalance) -> Result<()> {
    if plan.moves.is_empty() {
        session.note_toned("✓ ", Tone::Good, "every instance is where it is well off, or cannot go");
        return Ok(());
    }
    let what = format!("{} would still be better off elsewhere", text::count(plan.moves.len(), "instance"));
    Err(Error::new(Kind::CannotPlace, what).hint("say it once more: `ekiden rebalance`"))
}
