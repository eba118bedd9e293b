//! The results of this leader's attempts, and the time of the next one.

use super::failure::Failure;
use cluster::State;
use model::{Ciphertext, ClusterTime, Timestamp};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use wire::v3;

/// The state of each target. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Deliveries(Arc<Mutex<BTreeMap<Target, Status>>>);

/// Something that the leader sends requests to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    Channel(String),
    Heartbeat,
}

#[derive(Clone, Debug)]
struct Status {
    /// The results no longer apply when the URL changes.
    url: Ciphertext,
    last_success: Option<Timestamp>,
    failure: Option<Failure>,
    n_failures: u32,
    retry_at: ClusterTime,
}

impl Deliveries {
    pub fn status(&self, state: &State, target: &Target) -> v3::DeliveryStatus {
        self.current(state, target).map_or_else(v3::DeliveryStatus::default, |status| v3::DeliveryStatus {
            last_success: status.last_success.map(wire::time::print),
            error: status.failure.as_ref().map(Failure::to_string),
        })
    }

    /// Returns why each channel's last attempt failed, if it did.
    pub fn channel_errors(&self, state: &State) -> BTreeMap<String, String> {
        let names = state.node_defaults().notifications.channels.keys();
        names
            .filter_map(|name| Some((name.clone(), self.status(state, &Target::Channel(name.clone())).error?)))
            .collect()
    }

    pub fn heartbeat_error(&self, state: &State) -> Option<String> {
        self.status(state, &Target::Heartbeat).error
    }

    pub(super) fn is_due(&self, state: &State, target: &Target, now: ClusterTime) -> bool {
        self.current(state, target).is_none_or(|status| status.retry_at <= now)
    }

    /// Records an attempt, and logs a change of its result.
    pub(super) fn record(
        &self,
        target: Target,
        url: &Ciphertext,
        failure: Option<Failure>,
        (clock, now): (Timestamp, ClusterTime),
    ) {
        let mut all = self.lock();
        let new = Status { url: url.clone(), last_success: None, failure: None, n_failures: 0, retry_at: now };
        let mut status = all.remove(&target).filter(|status| status.url == *url).unwrap_or(new);
        if let Some(error) = &failure {
            if status.failure != failure {
                tracing::warn!(to = ?target, %error, "cannot send a notification");
            }
            status.retry_at = now.plus_ms(error.retry_delay(status.n_failures).as_millis() as u64);
            status.n_failures += 1;
        } else {
            (status.last_success, status.n_failures, status.retry_at) = (Some(clock), 0, now);
        }
        all.insert(target, Status { failure, ..status });
    }

    /// Forgets the targets that no longer exist.
    pub(super) fn prune(&self, state: &State) {
        self.lock().retain(|target, _| url_of(state, target).is_some());
    }

    pub(super) fn clear(&self) {
        self.lock().clear();
    }

    fn current(&self, state: &State, target: &Target) -> Option<Status> {
        self.lock().get(target).filter(|status| Some(&status.url) == url_of(state, target)).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Target, Status>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn url_of<'a>(state: &'a State, target: &Target) -> Option<&'a Ciphertext> {
    let settings = &state.node_defaults().notifications;
    match target {
        Target::Channel(name) => settings.channels.get(name).map(|channel| &channel.url),
        Target::Heartbeat => settings.heartbeat.as_ref(),
    }
}
