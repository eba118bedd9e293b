//! Counts how the calls to a route, a service address or a local instance end, and finds those that keep failing.

mod verdict;

use super::call::{Failure, NotAwake};
use super::signal::now_ms;
use model::outcomes::RequestFault;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};
pub(crate) use verdict::Verdict;
use verdict::{FAULTS, History, Sample};

/// A client that leaves sooner has changed its mind. Many health checkers give up after a second.
const PATIENCE_MS: u64 = 900;

/// The calls since the previous sample.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    waiting: AtomicU32,
    succeeded: AtomicU32,
    /// By the index in [`FAULTS`].
    failed: [AtomicU32; FAULTS.len()],
    abandoned: AtomicU32,
    /// `None` while nothing is suspect, because a gateway has a tally for every instance in the cluster.
    history: Mutex<Option<Box<History>>>,
}

/// A call that has no outcome yet. Dropping it means that the client or the gateway gave up.
pub(crate) struct Pending<'a> {
    tally: &'a Tally,
    /// `None` if the call may rightly take long, and once it has ended.
    since_ms: Option<u64>,
}

impl Tally {
    /// Starts a call. If `is_timed`, a long wait counts against the app.
    pub(crate) fn begin(&self, is_timed: bool) -> Pending<'_> {
        self.waiting.fetch_add(is_timed.into(), Relaxed);
        Pending { tally: self, since_ms: is_timed.then(now_ms) }
    }

    pub(crate) fn count_failure(&self, fault: RequestFault) {
        if let Some(index) = FAULTS.iter().position(|known| *known == fault) {
            self.failed[index].fetch_add(1, Relaxed);
        }
    }

    /// Takes the calls of the last `period_ms`, and returns the verdict if they keep failing.
    pub(crate) fn sample(&self, period_ms: u64) -> Option<Verdict> {
        let take = |count: &AtomicU32| if count.load(Relaxed) == 0 { 0 } else { u64::from(count.swap(0, Relaxed)) };
        let sample = Sample {
            period_ms,
            waiting: self.waiting.load(Relaxed).into(),
            succeeded: take(&self.succeeded),
            failed: self.failed.each_ref().map(take),
            abandoned: take(&self.abandoned),
        };
        let mut kept = self.history.lock().unwrap_or_else(PoisonError::into_inner);
        let mut history = kept.take().map_or_else(History::default, |history| *history);
        let verdict = history.add(&sample);
        *kept = (history != History::default()).then(|| Box::new(history));
        verdict
    }
}

impl Pending<'_> {
    /// Ends the call with a response's status, with none for a TCP connection, or with a failure.
    pub(crate) fn end(mut self, result: Result<Option<u16>, Failure>) {
        self.tally.waiting.fetch_sub(self.since_ms.take().is_some().into(), Relaxed);
        let fault = match result {
            // 501 and 505 reject what the client sent.
            Ok(None | Some(..=499 | 501 | 505)) => {
                self.tally.succeeded.fetch_add(1, Relaxed);
                return;
            }
            Ok(Some(_)) => RequestFault::ErrorStatus,
            Err(Failure::Denied | Failure::ClientBody | Failure::NotAwake(NotAwake::Probe)) => return,
            Err(Failure::NoInstance | Failure::NotAwake(_)) => RequestFault::NoInstance,
            Err(Failure::Unreachable | Failure::Handshake | Failure::Unprocessed) => RequestFault::Unreachable,
            Err(Failure::Timeout) => RequestFault::NoResponse,
            Err(Failure::Stale | Failure::Broken | Failure::Malformed(_)) => RequestFault::Broken,
        };
        self.tally.count_failure(fault);
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        if let Some(since_ms) = self.since_ms {
            self.tally.waiting.fetch_sub(1, Relaxed);
            self.tally.abandoned.fetch_add((now_ms() >= since_ms + PATIENCE_MS).into(), Relaxed);
        }
    }
}
