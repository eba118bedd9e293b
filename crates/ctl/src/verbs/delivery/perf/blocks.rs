//! Runs of two builds, block by block.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use perf::gate::Rules;
use perf::measured::{Measured, ORDER, Series, Side};
use perf::reading::Reading;
use perf::report::figures;
use std::pin::pin;

/// Two builds that can be run in turn.
pub(super) trait Sides {
    /// Makes what the runs need.
    async fn prepare(&mut self, _session: &mut Session<'_>) -> Result<()> {
        Ok(())
    }

    /// Runs one side; `what` is said to whoever waits for long, and to whom it fails.
    async fn run(&mut self, session: &mut Session<'_>, side: Side, what: &str) -> Result<Vec<Reading>>;
}

/// Runs both without measuring.
pub(super) async fn warm_up(sides: &mut impl Sides, session: &mut Session<'_>, times: u32) -> Result<()> {
    for _ in 0..times {
        // Then the parent's first run comes behind one of its own, as half of the others do.
        for side in [Side::Child, Side::Parent] {
            sides.run(session, side, "the warm-up").await?;
        }
    }
    Ok(())
}

/// Adds a block, and says what it has shown of what can fail by these rules; there are to be `n_blocks` for now.
pub(super) async fn add(
    sides: &mut impl Sides,
    session: &mut Session<'_>,
    measured: &mut Measured,
    rules: &Rules,
    n_blocks: usize,
) -> Result<()> {
    let n = measured.n_blocks() + 1;
    let mut runs = Vec::new();
    for (side, of_block) in ORDER.into_iter().zip(1..) {
        runs.push((side, sides.run(session, side, &format!("run {of_block} of block {n}")).await?));
    }
    measured.add(runs).map_err(|err| Error::new(Kind::Unexpected, err.to_string()))?;
    session.note(&format!("{}  block {n} of {n_blocks}: {}", text::clock(session.now_ms()), changes(measured, rules)));
    Ok(())
}

/// Waits for a part of a run, and says from time to time that it goes on.
pub(super) async fn patiently<T>(session: &mut Session<'_>, what: &str, part: impl Future<Output = T>) -> T {
    let mut part = pin!(part);
    loop {
        tokio::select! {
            done = &mut part => return done,
            () = tokio::time::sleep(session.pace().heartbeat) => {
                session.note(&format!("{}  {what} goes on", text::clock(session.now_ms())));
            }
        }
    }
}

/// What the last block says of each metric that can fail and has amounts.
fn changes(measured: &Measured, rules: &Rules) -> String {
    let change = |it: &Series| {
        let ratio = Series::log_ratio(it.blocks.last()?).ok()?.exp();
        it.failures().is_none().then(|| format!("{} {}", it.metric, figures::change(ratio)))
    };
    measured
        .series()
        .iter()
        .filter(|it| rules.of(&it.metric).is_critical)
        .filter_map(change)
        .collect::<Vec<_>>()
        .join(", ")
}
