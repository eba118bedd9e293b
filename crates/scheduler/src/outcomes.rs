//! Keeps the latest probe results of each agent or gateway in memory.

use model::outcomes::Report;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A report is stale long before this. Forgetting it keeps removed nodes from accumulating.
const RETENTION: Duration = Duration::from_mins(10);

type ByAgent<T> = BTreeMap<u64, (Instant, Arc<T>)>;

/// The latest reports, by agent ID.
#[derive(Default)]
pub(crate) struct LatestReports<T>(Mutex<ByAgent<T>>);

impl<T> LatestReports<T> {
    pub(crate) fn record(&self, agent: u64, outcomes: T) {
        self.lock().insert(agent, (Instant::now(), Arc::new(outcomes)));
    }

    pub(crate) fn read(&self, now: Instant) -> BTreeMap<u64, Report<T>> {
        let mut reports = self.lock();
        reports.retain(|_, (arrived, _)| now.duration_since(*arrived) < RETENTION);
        let with_ages = reports.iter().map(|(agent, (arrived, outcomes))| {
            let age_ms = now.duration_since(*arrived).as_millis() as u64;
            (*agent, Report { age_ms, outcomes: Arc::clone(outcomes) })
        });
        with_ages.collect()
    }

    fn lock(&self) -> MutexGuard<'_, ByAgent<T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::outcomes::{AgentOutcomes, DiskFault, RequestFault};
    use model::protocol::FromAgent;
    use serde::de::DeserializeOwned;
    use serde::{Deserialize, Serialize};

    fn recoded<T: DeserializeOwned>(message: &impl Serialize) -> T {
        rmp_serde::from_slice(&rmp_serde::to_vec_named(message).unwrap()).unwrap()
    }

    #[test]
    fn a_report_becomes_stale_and_is_then_forgotten() {
        let (reports, start) = (LatestReports::default(), Instant::now());
        reports.record(7, "first");
        reports.record(7, "second");
        assert_eq!(reports.read(start)[&7].current(), Some(&"second"));
        assert_eq!(reports.read(start + RETENTION / 2)[&7].current(), None);
        assert!(reports.read(start + RETENTION * 2).is_empty());
    }

    #[test]
    fn other_releases_decode_the_heartbeat() {
        #[derive(Debug, PartialEq, Serialize, Deserialize)]
        enum Released {
            Obeys { generation: u64 },
        }
        let heartbeat = |outcomes| FromAgent::Heartbeat { generation: 3, time: None, outcomes };
        let outcomes = Box::new(AgentOutcomes { disks: Some(Vec::new()), ..AgentOutcomes::default() });
        assert_eq!(recoded::<Released>(&heartbeat(Some(outcomes))), Released::Obeys { generation: 3 });
        assert_eq!(recoded::<FromAgent>(&Released::Obeys { generation: 3 }), heartbeat(None));
        assert_eq!(recoded::<DiskFault>(&"Later"), DiskFault::Other);
        assert_eq!(recoded::<RequestFault>(&"Later"), RequestFault::Broken);
    }
}
