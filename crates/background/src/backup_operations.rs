//! Follows backups and verifications on their agents: the I/O shell around [`cluster::backups::progress`].

mod driver;
mod start;

pub use start::{Coordinator, StartError, start_backup, start_verification};

use crate::runner::{RunsOn, Task};
use cluster::OperationId;
use control::{ControlPlane, Freshness};
use driver::Driver;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};

/// Runs a driver for each operation, so that a slow agent delays no other.
pub struct BackupOperationTask {
    control: Arc<dyn ControlPlane>,
    drivers: JoinSet<()>,
    driven: BTreeMap<OperationId, AbortHandle>,
}

impl BackupOperationTask {
    pub fn new(control: Arc<dyn ControlPlane>) -> Self {
        Self { control, drivers: JoinSet::new(), driven: BTreeMap::new() }
    }
}

impl Task for BackupOperationTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_millis(250);

    async fn run(&mut self) {
        while self.drivers.try_join_next().is_some() {}
        self.driven.retain(|_, driver| !driver.is_finished());
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        for id in state.agent_operations().chain(state.void_backups()).map(|operation| operation.id) {
            self.driven
                .entry(id)
                .or_insert_with(|| self.drivers.spawn(Driver::new(Arc::clone(&self.control), id).run()));
        }
    }

    fn reset(&mut self) {
        self.drivers.abort_all();
        self.driven.clear();
    }
}
