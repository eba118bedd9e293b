//! The facts that the leader knows in addition to the replicated state. A new leader starts without them.

use cluster::cost::BudgetReport;
use cluster::recovery::BackupSearch;
use control::{GatewayActivity, OpenBreaker};
use model::protocol::{StoreReport, VolumeUsage};
use model::{AppId, ClusterTime, NodeId, PathId};
use std::collections::BTreeMap;
use std::sync::Arc;
use wire::v3;

/// A fact from another process, and when it arrived. Clones share the value.
#[derive(Clone, Debug)]
pub struct Observed<T> {
    pub at: ClusterTime,
    pub value: Arc<T>,
}

/// The inputs of the checks. Fields without an age are read from the leader's memory for each run.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    pub breaker: Option<OpenBreaker>,
    pub gateways: GatewayActivity,
    /// The results of the agents' and gateways' probes, each with its age.
    pub outcomes: model::outcomes::Outcomes,
    /// Why the last update of the edges' DNS records failed, if it did.
    pub edge_dns_error: Option<String>,
    /// Why the last attempt to reach each notification channel failed, if it did.
    pub channel_errors: BTreeMap<String, String>,
    pub heartbeat_error: Option<String>,
    /// The backups of the cluster in its store, if it has a recovery key.
    pub recovery: Option<v3::RecoverySettings>,
    /// The status of each app's scheduled backups.
    pub backups: BTreeMap<AppId, cluster::backups::Report>,
    pub volume_usage: BTreeMap<NodeId, Observed<VolumeUsage>>,
    /// Each server's own status. One that responds, but withholds it, has no `state` and is not `unreachable`.
    pub servers: Option<Observed<Vec<v3::Member>>>,
    pub continuous_backups: Option<Observed<Vec<v3::ContinuousBackup>>>,
    /// Each tested node's report on its snapshot stores, or why it sent none.
    pub stores: BTreeMap<NodeId, Observed<Result<StoreReport, String>>>,
    /// The apps that lacked their data, and the search for their backups.
    pub backup_search: Option<Observed<(Vec<PathId>, BackupSearch)>>,
    pub budgets: Option<Observed<Vec<BudgetReport>>>,
}

impl<T> Observed<T> {
    pub fn new(at: ClusterTime, value: T) -> Self {
        Self { at, value: Arc::new(value) }
    }

    /// Returns the value, unless it is too old to rely on.
    pub fn fresh(&self, now: ClusterTime, age_s_max: u64) -> Option<&T> {
        (now.since_ms(self.at) <= age_s_max * 1000).then_some(&*self.value)
    }
}
