//! The leader's task that samples costs and writes their hourly average to the log.

mod meter;

pub use meter::{CostMeter, LatestMeasurements};

use crate::error::Error;
use crate::runner::{RunsOn, Task};
use cluster::state::format_version::COSTS;
use cluster::{ClusterTime, Command, Costs, Principal, Rejected};
use control::{ControlPlane, Freshness, SubmitError};
use std::sync::Arc;
use std::time::Duration;

/// Interval between samples, which is also the time that a measurement covers.
const SAMPLE_INTERVAL_MS: u64 = 5 * 60_000;

/// Interval between log entries. Time that no entry covers yet is charged by the next, whichever server writes it.
const RECORD_INTERVAL_MS: u64 = 3_600_000;

/// The samples that this server has taken as the leader.
#[derive(Debug, Default)]
struct Samples {
    /// The sum of the monthly rates since the last entry.
    sum: Costs,
    count: u64,
    /// The cluster time of the latest sample.
    latest: Option<ClusterTime>,
}

/// Records the cost history. Does nothing until a node has a price.
pub struct CostRecorder {
    control: Arc<dyn ControlPlane>,
    meter: CostMeter,
    samples: Samples,
}

impl Task for CostRecorder {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    /// A new leader or a first price is noticed within this time.
    const INTERVAL: Duration = Duration::from_secs(5);

    async fn run(&mut self) {
        if let Err(error) = self.sample().await {
            tracing::warn!(%error, "cannot record costs; will retry");
        }
    }

    fn reset(&mut self) {
        self.samples = Samples::default();
    }
}

impl CostRecorder {
    pub fn new(control: Arc<dyn ControlPlane>, meter: CostMeter) -> Self {
        Self { control, meter, samples: Samples::default() }
    }

    /// Takes a sample and writes an entry, if each is due.
    async fn sample(&mut self) -> Result<(), Error> {
        let samples = &mut self.samples;
        let moment = self.control.moment();
        if samples.latest.is_some_and(|it| moment.since_ms(it) < SAMPLE_INTERVAL_MS) {
            return Ok(());
        }
        let state = self.control.view(Freshness::Local).await?;
        let is_wanted = state.cost_history().until.is_some() || state.nodes().any(|it| it.price_per_hour().is_some());
        if !is_wanted || !state.supports(COSTS) {
            return Ok(());
        }
        drop(state);
        let (state, allocation) = self.meter.measure().await?;
        let (until, kept) = (state.cost_history().until, state.budgeted_paths());
        drop(state);
        samples.sum.add_share(&allocation.costs(), 1, 1);
        samples.sum.compact(&kept);
        samples.count += 1;
        if until.is_none_or(|it| it.0.abs_diff(self.control.now().0) >= RECORD_INTERVAL_MS) {
            let mut monthly = Costs::default();
            monthly.add_share(&samples.sum, 1, samples.count);
            match self.control.submit(Principal::Leader, Command::RecordCosts { monthly }).await {
                Ok(_) | Err(SubmitError::Rejected(Rejected::NoChange)) => *samples = Samples::default(),
                Err(error) => return Err(error.into()),
            }
        }
        samples.latest = Some(moment);
        Ok(())
    }
}
