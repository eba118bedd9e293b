//! The wait before an instance's stop signal: first for its gateway's requests, then for other proxies to notice.

use model::Timestamp;
use model::gateway::Attachment;

/// A drain in progress. Its limits come from the latest assignment, so a repeated stop request can shorten them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Drain {
    began_at: Timestamp,
    /// When the gateway reported that the instance has no requests, or was found to be missing.
    drained_at: Option<Timestamp>,
}

impl Drain {
    pub(super) const fn new(now: Timestamp) -> Self {
        Self { began_at: now, drained_at: None }
    }

    pub(super) fn finish(&mut self, now: Timestamp) {
        self.drained_at.get_or_insert(now);
    }

    pub(super) const fn is_finished(&self) -> bool {
        self.drained_at.is_some()
    }

    /// Returns when the stop signal is due, unless the gateway finishes earlier.
    pub(super) fn stop_at(&self, attachment: Option<&Attachment>) -> Timestamp {
        let Some(attachment) = attachment else { return self.began_at };
        let deadline = self.began_at.plus_ms(attachment.drain_timeout_ms);
        self.drained_at.map_or(deadline, |it| it.min(deadline)).plus_ms(attachment.stop_delay_ms)
    }
}
