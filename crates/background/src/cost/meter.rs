//! Computes the cluster's current costs from its state and the agents' measurements.

use crate::agents::{gather, usage_at};
use crate::error::Error;
use cluster::cost::{Allocation, Measurements};
use cluster::{ClusterTime, Resources, State};
use control::{ControlPlane, Freshness};
use model::protocol::{SAMPLE_INTERVAL_MS, StatsQuery};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

/// Number of samples that a measurement covers: five minutes.
const WINDOW_SAMPLES: u32 = 60;

/// How long measurements are reused, so that clients cannot keep every agent busy.
const REUSE_MS: u64 = 15_000;

/// The age after which measurements are ignored.
const STALE_MS: u64 = 15 * 60_000;

/// Measurements and the time at which they were taken.
type Sample = (ClusterTime, Arc<Measurements>);

/// The agents' latest measurements. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct LatestMeasurements {
    sample: Arc<Mutex<Option<Sample>>>,
    /// Held while the agents are queried, so that concurrent requests share the result.
    querying: Arc<tokio::sync::Mutex<()>>,
}

/// The source of cost figures. It sees the whole cluster, so callers must filter them by scope. Clones share state.
#[derive(Clone)]
pub struct CostMeter {
    control: Arc<dyn ControlPlane>,
    latest: LatestMeasurements,
}

impl fmt::Debug for CostMeter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CostMeter").field("latest", &self.latest).finish_non_exhaustive()
    }
}

impl CostMeter {
    pub fn new(control: Arc<dyn ControlPlane>, latest: LatestMeasurements) -> Self {
        Self { control, latest }
    }

    /// Returns the current state and its costs, with fresh measurements.
    ///
    /// # Errors
    ///
    /// Fails without a quorum.
    pub async fn measure(&self) -> Result<(Arc<State>, Allocation), Error> {
        let querying = self.latest.querying.lock().await;
        if self.measurements(REUSE_MS).is_none() {
            let measured = Arc::new(self.query_agents().await);
            *self.latest.sample.lock().unwrap_or_else(PoisonError::into_inner) =
                Some((self.control.moment(), measured));
        }
        drop(querying);
        self.allocate(self.control.view(Freshness::Linearizable).await?).await
    }

    /// Returns the local state and its costs, with the latest measurements. Waits for no other server or agent.
    ///
    /// # Errors
    ///
    /// Fails if this server has no state to read.
    pub async fn latest(&self) -> Result<(Arc<State>, Allocation), Error> {
        self.allocate(self.control.view(Freshness::Local).await?).await
    }

    async fn allocate(&self, state: Arc<State>) -> Result<(Arc<State>, Allocation), Error> {
        let measured = self.measurements(STALE_MS).unwrap_or_default();
        let allocate = move || {
            let allocation = Allocation::of(&state, &measured);
            (state, allocation)
        };
        tokio::task::spawn_blocking(allocate).await.map_err(|_| Error::Panicked)
    }

    fn measurements(&self, age_ms_max: u64) -> Option<Arc<Measurements>> {
        let (at, measured) = self.latest.sample.lock().unwrap_or_else(PoisonError::into_inner).clone()?;
        (self.control.moment().since_ms(at) < age_ms_max).then_some(measured)
    }

    async fn query_agents(&self) -> Measurements {
        let first = (self.control.now().0 / SAMPLE_INTERVAL_MS + 1).saturating_sub(WINDOW_SAMPLES.into());
        let query = StatsQuery { first, step: WINDOW_SAMPLES, count: 1, ..StatsQuery::default() };
        let gathered = gather(&self.control, self.control.queryable_nodes(), &query).await;
        let measured = gathered.used.iter().filter_map(|(_, it)| {
            let used = usage_at(&it.used, 0);
            let (cpu_milli, memory_bytes) = (used.cpu_micro?.div_ceil(1000), used.memory_bytes?);
            Some((it.instance, Resources { cpu_milli, memory_bytes, disk_bytes: 0 }))
        });
        measured.collect()
    }
}
