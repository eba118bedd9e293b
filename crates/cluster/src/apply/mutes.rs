//! Mutes and unmutes problems.

use super::Applier;
use crate::command::Rejected;
use model::{MUTES_MAX, Mute, MutedProblem, Timestamp};

impl Applier<'_> {
    pub(super) fn mute(&mut self, problem: MutedProblem, until: Timestamp, reason: String) -> Result<(), Rejected> {
        self.remove_expired_mutes();
        self.state.mutes.remove(&problem.key());
        let is_cluster_wide = problem.path().is_root();
        let alike = self.state.mutes.values().filter(|other| other.problem.path().is_root() == is_cluster_wide);
        if alike.count() >= MUTES_MAX {
            return Err(Rejected::TooManyMutes);
        }
        let by = self.principal.display_name().to_owned();
        self.state.mutes.insert(problem.key(), Mute { problem, until, reason, by });
        Ok(())
    }

    pub(super) fn unmute(&mut self, problem: &MutedProblem) -> Result<(), Rejected> {
        self.remove_expired_mutes();
        self.state.mutes.remove(&problem.key()).map(drop).ok_or(Rejected::NoChange)
    }

    fn remove_expired_mutes(&mut self) {
        let expired = self.state.mutes.iter().filter(|(_, mute)| mute.until <= self.time());
        for key in expired.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.state.mutes.remove(&key);
        }
    }
}
