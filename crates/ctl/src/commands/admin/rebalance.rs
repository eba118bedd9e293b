//! `ekiden node rebalance`: moves instances to underused nodes.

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

/// Move instances to better nodes, such as one that has just rejoined empty.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Rebalance {
    /// Show the planned moves without changing anything
    #[arg(long, alias = "plan")]
    dry_run: bool,
    /// Cancel pending moves whose replacements have not been launched
    #[arg(long, conflicts_with = "dry_run")]
    cancel: bool,
    /// Return immediately, while the instances move
    #[arg(long, conflicts_with_all = ["dry_run", "cancel"])]
    no_wait: bool,
    /// The maximum time to wait; the moves continue after a timeout
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = wire::time::parse_duration)]
    timeout: Duration,
}

const AFTER_HELP: &str = "\
Ekiden never rebalances automatically. This command first shows which instances would move where and why, and which \
cannot move. Each instance stops only once its replacement is healthy, so no app drops below its desired count. The \
exit code is 8 if further moves would still help at the end.";

impl Rebalance {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if self.cancel {
            session.request_empty(Request::delete(PATH)).await?;
            session.note("pending moves cancelled");
            return Ok(());
        }
        let (plan, value) = plan(session).await?;
        if self.dry_run && session.is_json() {
            return session.json(&value);
        }
        print_plan(session, &plan);
        if self.dry_run || (plan.moves.is_empty() && plan.moving == 0) {
            return Ok(());
        }
        if plan.moving == 0 {
            let n = text::count(plan.moves.len(), "instance");
            session.confirm(&format!("Move {n}?"))?;
            let instances: Vec<_> = plan.moves.iter().map(|it| &it.instance).collect();
            let order = json!({ "instances": instances });
            session.request::<v3::Rebalance>(Request::post(PATH, order.to_string())).await?;
        }
        if self.no_wait {
            return Ok(());
        }
        self.follow(session).await
    }

    /// Waits until all requested moves are done.
    async fn follow(&self, session: &mut Session<'_>) -> Result<()> {
        let begun = Instant::now();
        let mut reported = None;
        loop {
            let (plan, _) = plan(session).await?;
            if plan.moving == 0 {
                return report_result(session, &plan);
            }
            let left = text::count(plan.moving as usize, "instance");
            if reported.replace(plan.moving) != Some(plan.moving) {
                session.note(&format!("{left} left to move"));
            }
            let Some(rest) = self.timeout.checked_sub(begun.elapsed()) else {
                let help = "the moves continue; cancel them with `ekiden node rebalance --cancel`";
                return Err(Error::new(Kind::TimedOut, format!("timed out with {left} left to move")).hint(help));
            };
            tokio::time::sleep(session.intervals().poll.min(rest)).await;
        }
    }
}

async fn plan(session: &Session<'_>) -> Result<(v3::Rebalance, Value)> {
    session.request(Request::get(PATH)).await
}

fn print_plan(session: &mut Session<'_>, plan: &v3::Rebalance) {
    if plan.moving > 0 {
        session.note(&format!("already moving {}", text::count(plan.moving as usize, "instance")));
    } else if plan.moves.is_empty() {
        session.note_toned("✓ ", Tone::Good, "nothing to rebalance: no move would noticeably even out the load");
    }
    for it in &plan.moves {
        session.note(&format!("{}  moves from {} to {}: {}", it.app, it.from, it.to, it.why));
    }
    for it in &plan.stays {
        session.note_toned("! ", Tone::Busy, &format!("{}  stays: {}", it.app, it.why));
    }
}

/// Reports the result once every move has finished or become unnecessary.
fn report_result(session: &mut Session<'_>, plan: &v3::Rebalance) -> Result<()> {
    if plan.moves.is_empty() {
        session.note_toned("✓ ", Tone::Good, "every instance is well placed or cannot move");
        return Ok(());
    }
    let what = format!("moving {} would still improve the balance", text::count(plan.moves.len(), "instance"));
    Err(Error::new(Kind::CannotPlace, what).hint("run `ekiden node rebalance` again"))
}
