//! Tracks a node's verifications: the one that is running, and those that were skipped.

use model::protocol::VerifyRequest;
use model::{InstanceId, Resources, SnapshotName, Verification, VerificationOutcome};
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio_util::sync::CancellationToken;

/// The number of attempts that are remembered.
const ATTEMPTS_MAX: usize = 100;

/// A node's verifications. It runs one at a time.
#[derive(Debug, Default)]
pub(super) struct Verifications(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    running: Option<Running>,
    /// Oldest first.
    attempts: Vec<Attempt>,
}

/// A verification without a result in the store.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    pub(super) snapshot: SnapshotName,
    pub(super) verification: Verification,
}

#[derive(Debug)]
struct Running {
    snapshot: SnapshotName,
    instance: Option<InstanceId>,
    room_for_apps: Resources,
    cancelled: CancellationToken,
    /// Why it was cancelled.
    interruption: Option<VerificationOutcome>,
}

impl Verifications {
    /// Records the start of a verification, and returns the token that interrupts it.
    pub(super) fn begin(&self, request: &VerifyRequest) -> Result<CancellationToken, String> {
        let mut inner = self.lock();
        if inner.running.is_some() {
            return Err(format!("node {} is running another verification", request.node));
        }
        let cancelled = CancellationToken::new();
        inner.running = Some(Running {
            snapshot: request.snapshot.clone(),
            instance: request.assignment.as_ref().map(|it| it.instance),
            room_for_apps: request.room_for_apps,
            cancelled: cancelled.clone(),
            interruption: None,
        });
        inner.attempts.retain(|it| it.snapshot != request.snapshot);
        if inner.attempts.len() >= ATTEMPTS_MAX {
            inner.attempts.remove(0);
        }
        inner.attempts.push(Attempt { snapshot: request.snapshot.clone(), verification: request.verification() });
        Ok(cancelled)
    }

    /// Records the end of the running verification. `unsaved` is its result, unless the store has that.
    pub(super) fn finish(&self, unsaved: Option<Verification>) {
        let mut inner = self.lock();
        let Some(Running { snapshot, .. }) = inner.running.take() else { return };
        inner.attempts.retain(|it| it.snapshot != snapshot);
        inner.attempts.extend(unsaved.map(|verification| Attempt { snapshot, verification }));
    }

    /// Ends the running verification early, with this outcome.
    pub(super) fn interrupt(&self, outcome: VerificationOutcome) {
        if let Some(running) = &mut self.lock().running {
            running.interruption.get_or_insert(outcome);
            running.cancelled.cancel();
        }
    }

    /// Interrupts the running verification if the node's apps need its resources.
    pub(super) fn make_room(&self, assigned: impl FnOnce() -> Resources) {
        let room = self.lock().running.as_ref().map(|it| it.room_for_apps);
        if room.is_some_and(|room| !room.covers(&assigned())) {
            self.interrupt(VerificationOutcome::Skipped("it was stopped to make room for an app".to_owned()));
        }
    }

    pub(super) fn interruption(&self) -> Option<VerificationOutcome> {
        self.lock().running.as_ref()?.interruption.clone()
    }

    pub(super) fn is_running(&self) -> bool {
        self.lock().running.is_some()
    }

    pub(super) fn is_verifying(&self, snapshot: &SnapshotName) -> bool {
        self.lock().running.as_ref().is_some_and(|it| it.snapshot == *snapshot)
    }

    pub(super) fn uses(&self, instance: InstanceId) -> bool {
        self.lock().running.as_ref().is_some_and(|it| it.instance == Some(instance))
    }

    pub(super) fn attempts(&self) -> Vec<Attempt> {
        self.lock().attempts.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
