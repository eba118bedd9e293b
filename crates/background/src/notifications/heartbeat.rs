//! Requests the heartbeat URL while this server leads a quorum, so that an outside monitor notices when none does.

use super::failure::Failure;
use super::sender::Sender;
use crate::runner::{RunsOn, Task};
use control::Freshness;
use model::{Ciphertext, ClusterTime};
use std::time::Duration;

const PERIOD_MS: u64 = 60_000;

/// The pause after a request got no response. A longer one would make the monitor report a healthy cluster.
const RETRY_MS: u64 = 20_000;

pub struct HeartbeatTask {
    sender: Sender,
    /// The URL of the last request, and when the next one is due.
    next: Option<(Ciphertext, ClusterTime)>,
}

impl HeartbeatTask {
    pub const fn new(sender: Sender) -> Self {
        Self { sender, next: None }
    }
}

impl Task for HeartbeatTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self) {
        let (control, now) = (&self.sender.control, self.sender.control.moment());
        let state = control.view(Freshness::Local).await.ok();
        let Some(url) = state.and_then(|state| state.node_defaults().notifications.heartbeat.clone()) else { return };
        let is_due = self.next.as_ref().is_none_or(|(last_url, due)| *last_url != url || *due <= now);
        // A linearizable read succeeds only if a majority still follows this server.
        if !is_due || control.view(Freshness::Linearizable).await.is_err() {
            return;
        }
        // With a full disk, it cannot record a notification either.
        if control.server_status().await.is_full {
            return;
        }
        let pause_ms = match self.sender.heartbeat(&url).await {
            Ok(()) | Err(Failure::Http { .. }) => PERIOD_MS,
            Err(_) => RETRY_MS,
        };
        self.next = Some((url, now.plus_ms(pause_ms)));
    }

    fn reset(&mut self) {
        self.next = None;
    }
}
