//! The leader's task that samples costs and writes their hourly average to the log.

use crate::context::Api;
use crate::transport::error::Error;
use cluster::state::format_version::COSTS;
use cluster::{ClusterTime, Command, Costs, Principal, Rejected};
use control::SubmitError;
use std::time::Duration;

/// Interval between checks for a due sample. A new leader or a first price is noticed within it.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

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

impl Api {
    /// Records the cost history while this server is the leader. Does nothing until a node has a price.
    pub async fn run_cost_recorder(self) {
        let mut samples = Samples::default();
        loop {
            if !self.control.leadership().leading {
                samples = Samples::default();
            } else if let Err(error) = self.sample_costs(&mut samples).await {
                tracing::warn!(%error, "cannot record costs; will retry");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Takes a sample and writes an entry, if each is due.
    async fn sample_costs(&self, samples: &mut Samples) -> Result<(), Error> {
        let moment = self.control.moment();
        if samples.latest.is_some_and(|it| moment.since_ms(it) < SAMPLE_INTERVAL_MS) {
            return Ok(());
        }
        let state = self.local_state().await?;
        let is_wanted = state.cost_history().until.is_some() || state.nodes().any(|it| it.price_per_hour().is_some());
        if !is_wanted || state.format_version() < COSTS {
            return Ok(());
        }
        drop(state);
        let (state, allocation) = self.costs.measure().await?;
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Config;
    use crate::shared::metrics::HttpMetrics;
    use crate::testing::FakeControlPlane;
    use cluster::price::Money;
    use cluster::{NodeDescription, Resources};
    use tokio_util::sync::CancellationToken;

    fn control_plane() -> FakeControlPlane {
        let fake = FakeControlPlane::new();
        fake.apply(Principal::Leader, Command::RaiseFormatVersion { format_version: COSTS }).unwrap();
        fake
    }

    fn server(fake: &FakeControlPlane) -> Api {
        let metrics = HttpMetrics::register(&prometheus::Registry::new()).unwrap();
        Api::new(fake.clone(), Config::default(), metrics, CancellationToken::new())
    }

    fn set_price(fake: &FakeControlPlane, price: &str) {
        let node = NodeDescription {
            capacity: Resources { cpu_milli: 1_000, memory_bytes: 1 << 30, disk_bytes: 0 },
            attributes: [("price_per_hour".to_owned(), price.to_owned())].into(),
            ..model::testing::node(1)
        };
        fake.apply(Principal::Agent(node.id.clone()), Command::Register { node }).unwrap();
    }

    async fn run(fake: &FakeControlPlane, api: &Api, samples: &mut Samples, minutes: u32) {
        for _ in 0..minutes {
            fake.advance_ms(60_000);
            api.sample_costs(samples).await.unwrap();
        }
    }

    /// Returns the number of entries, and the recorded minutes and cents.
    fn recorded(fake: &FakeControlPlane) -> (usize, u64, String) {
        let entries = fake.log().iter().filter(|it| matches!(it.command, Command::RecordCosts { .. })).count();
        let state = fake.state();
        let months = || state.cost_history().months.values();
        let cost: Money = months().map(|it| it.costs.nodes).sum();
        (entries, months().map(|it| it.recorded_ms).sum::<u64>() / 60_000, cost.to_string())
    }

    #[tokio::test]
    async fn writes_nothing_without_prices() {
        let fake = control_plane();
        fake.add_node("n1", 4, 4096);
        run(&fake, &server(&fake), &mut Samples::default(), 90).await;
        assert_eq!(recorded(&fake).0, 0);
    }

    #[tokio::test]
    async fn retries_without_waiting_for_the_next_sample() {
        let fake = control_plane();
        let (api, mut samples) = (server(&fake), Samples::default());
        set_price(&fake, "1");
        fake.set_failure(Some(SubmitError::Unavailable { why: "no quorum".to_owned() }));
        assert!(api.sample_costs(&mut samples).await.is_err());
        fake.set_failure(None);
        api.sample_costs(&mut samples).await.unwrap();
        assert_eq!(recorded(&fake).0, 1);
    }

    #[tokio::test]
    async fn records_hourly_averages_across_a_leader_change_and_an_outage() {
        let fake = control_plane();
        let (first, mut samples) = (server(&fake), Samples::default());
        set_price(&fake, "1");
        run(&fake, &first, &mut samples, 31).await;
        set_price(&fake, "3");
        run(&fake, &first, &mut samples, 50).await;
        assert_eq!(recorded(&fake), (2, 60, "2.00".to_owned()), "half an hour at each price");

        fake.advance_ms(99 * 60_000);
        run(&fake, &server(&fake), &mut Samples::default(), 1).await;
        assert_eq!(
            recorded(&fake),
            (3, 180, "8.00".to_owned()),
            "the new leader charges the time since the last entry"
        );
    }
}
