//! Tries what the node's apps depend on, and publishes the results for the heartbeat to carry to the leader.
//!
//! Each probe has a deadline, so a result is never much older than its probe's interval. Nothing in the agent acts on
//! the results.

pub(crate) mod databases;
pub(crate) mod disks;

use model::outcomes::AgentOutcomes;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often unchanged results are sent again, which shows the leader that they are current.
const REPEAT_INTERVAL: Duration = Duration::from_secs(10);

/// The latest results.
pub(crate) type Results = watch::Sender<AgentOutcomes>;

/// Decides which heartbeats of one connection carry the results.
pub(crate) struct Reporter {
    results: watch::Receiver<AgentOutcomes>,
    sent: Option<(Instant, AgentOutcomes)>,
}

impl Reporter {
    pub(crate) fn new(results: &Results) -> Self {
        Self { results: results.subscribe(), sent: None }
    }

    /// Returns the results if they are due.
    pub(crate) fn take(&mut self) -> Option<Box<AgentOutcomes>> {
        let latest = self.results.borrow();
        if self.sent.as_ref().is_some_and(|(at, sent)| at.elapsed() < REPEAT_INTERVAL && *sent == *latest) {
            return None;
        }
        self.sent = Some((Instant::now(), latest.clone()));
        Some(Box::new(latest.clone().limited()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn results_are_sent_first_on_change_and_periodically() {
        let results = Results::default();
        let mut reporter = Reporter::new(&results);
        assert!(reporter.take().is_some());
        assert_eq!(reporter.take(), None);
        results.send_modify(|outcomes| outcomes.disks = Some(Vec::new()));
        assert_eq!(reporter.take().unwrap().disks, Some(Vec::new()));
        assert_eq!(reporter.take(), None);
        tokio::time::advance(REPEAT_INTERVAL).await;
        assert!(reporter.take().is_some());
    }
}
