//! A cluster that comes back from a backup, and knows nothing of what was done since.
//!
//! Containers run on meanwhile, and agents remember. They obey no control plane that is older than the last one they heard,
//! and containers are named after the entries that launched them. So the log goes on behind every entry that there can have
//! been ([`first_entry`]). What was launched by those in between is in no assignment, and ended by none: it is an orphan
//! until somebody decides, and is found as before ([`Gap`]).

use crate::command::{Command, Entry, Principal};
use crate::state::State;
use crate::state::level::{JOB_GATES, LEVEL};
use imbl::OrdMap;
use model::{Comparison, Gap, Member, Timestamp};

/// So many entries a millisecond since 1970 no cluster has written, and 48 bits are enough for them until the year 2861.
const ENTRIES_PER_MS: u64 = 10;

/// Returns the entry with which a log goes on that is restored at `now`: behind all that were acknowledged until then, also
/// where the log was restored before.
pub const fn first_entry(now: Timestamp) -> u64 {
    now.0.saturating_mul(ENTRIES_PER_MS)
}

impl State {
    /// Returns the number of the member with which it is restored: one that nobody had.
    pub fn restoring_member(&self) -> u64 {
        self.last_member.max(self.members.keys().next_back().copied().unwrap_or_default()) + 1
    }

    /// Returns the state with which the cluster goes on at `entry`, with this member alone.
    ///
    /// Deployments that were under way are paused: how they went on nobody knows, and whoever wanted them may not want them
    /// any more.
    #[must_use]
    pub fn restored(mut self, entry: u64, member: Member) -> Self {
        let id = self.restoring_member();
        self.gaps.push(Gap { after: self.index, until: entry });
        self.index = entry;
        if std::mem::replace(&mut self.level, LEVEL) < JOB_GATES {
            self.block_unreleased_apps();
        }
        self.former_members.extend(self.members.keys().copied());
        (self.members, self.last_member) = (OrdMap::unit(id, member), id);
        (self.readers, self.comparison) = (OrdMap::new(), Comparison::default());
        for deployment in self.active.clone() {
            let (time, moment, command) = (self.time, self.moment, Command::Pause { deployment });
            // Nothing speaks against it: it is under way.
            let _ = self.apply(Entry { index: self.index + 1, time, moment, principal: Principal::Leader, command });
        }
        self
    }

    /// What the backups did not have from which the cluster was restored.
    pub fn gaps(&self) -> &[Gap] {
        &self.gaps
    }
}
