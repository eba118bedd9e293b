//! Runs two builds in blocks.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use perf::gate::Rules;
use perf::measured::{Measurements, ORDER, Series, Side};
use perf::reading::Reading;
use perf::report::numbers;
use std::pin::pin;

/// Two builds that can be run alternately.
pub(super) trait Sides {
    /// Sets up the runs.
    async fn prepare(&mut self, _session: &mut Session<'_>) -> Result<()> {
        Ok(())
    }

    /// Runs one side. `what` labels the run in progress and error messages.
    async fn run(&mut self, session: &mut Session<'_>, side: Side, what: &str) -> Result<Vec<Reading>>;
}

/// Runs both sides without measuring.
pub(super) async fn warm_up(sides: &mut impl Sides, session: &mut Session<'_>, times: u32) -> Result<()> {
    for _ in 0..times {
        // The parent goes last, so its first measured run follows one of its own, as half of all runs do.
        for side in [Side::Child, Side::Parent] {
            sides.run(session, side, "the warm-up").await?;
        }
    }
    Ok(())
}

/// Runs one block of the currently planned `n_blocks`, and prints the changes in the metrics that can fail.
pub(super) async fn add(
    sides: &mut impl Sides,
    session: &mut Session<'_>,
    measured: &mut Measurements,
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

/// Awaits `part` and prints a heartbeat meanwhile.
pub(super) async fn with_heartbeat<T>(session: &mut Session<'_>, what: &str, part: impl Future<Output = T>) -> T {
    let mut part = pin!(part);
    loop {
        tokio::select! {
            done = &mut part => return done,
            () = tokio::time::sleep(session.intervals().heartbeat) => {
                session.note(&format!("{}  {what} is still running", text::clock(session.now_ms())));
            }
        }
    }
}

/// Formats the last block's change in each numeric metric that can fail.
fn changes(measured: &Measurements, rules: &Rules) -> String {
    let change = |it: &Series| {
        let ratio = Series::log_ratio(it.blocks.last()?).ok()?.exp();
        it.failures().is_none().then(|| format!("{} {}", it.metric, numbers::change(ratio)))
    };
    measured
        .series()
        .iter()
        .filter(|it| rules.for_metric(&it.metric).is_critical)
        .filter_map(change)
        .collect::<Vec<_>>()
        .join(", ")
}
