//! Restores the cluster state from a backup.
//!
//! Containers keep running in the meantime. Agents ignore a control plane that is older than the last one they heard
//! from, and containers are named after the log entries that launched them. The log therefore resumes after every index
//! that could have been used ([`first_entry`]).
//!
//! The backup may be older than what runs. Until the agents have sent their inventories, the leader plans nothing and
//! gateways keep their tables. One log entry then adopts the instances that were launched after the backup ([`Gap`]).

use crate::command::{Command, Entry, Principal};
use crate::state::State;
use crate::state::format_version::{FORMAT_VERSION, JOB_GATES};
use crate::state::restore::Restore;
use imbl::OrdMap;
use model::{Comparison, Gap, Member, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// No cluster has written this many entries per millisecond since 1970, and the result fits in 48 bits until the year
/// 2861.
const ENTRIES_PER_MS: u64 = 10;

/// Returns the first index of a log restored at `now`. It exceeds every index acknowledged so far, even after earlier
/// restores.
pub const fn first_entry(now: Timestamp) -> u64 {
    now.0.saturating_mul(ENTRIES_PER_MS)
}

impl State {
    /// Returns an unused member ID for the restored server.
    pub fn restoring_member(&self) -> u64 {
        self.last_member.max(self.members.keys().next_back().copied().unwrap_or_default()) + 1
    }

    /// Returns the state that resumes at index `entry`, with `member` as the only server.
    ///
    /// Active deployments are paused, because their progress is unknown and they may no longer be wanted.
    #[must_use]
    pub fn restored(mut self, entry: u64, member: Member) -> Self {
        let id = self.restoring_member();
        let gap = Gap { after: self.index, until: entry };
        self.gaps.push(gap);
        self.index = entry;
        let had_job_gates = self.supports(JOB_GATES);
        self.format_version = FORMAT_VERSION;
        if !had_job_gates {
            self.block_unreleased_apps();
        }
        self.former_members.extend(self.members.keys().copied());
        (self.members, self.last_member) = (OrdMap::unit(id, member), id);
        (self.supported_formats, self.comparison) = (OrdMap::new(), Comparison::default());
        self.restore = Some(Arc::new(Restore {
            gap,
            started: self.moment,
            first_report: None,
            unreported: self.nodes.values().map(|it| it.description.agent).collect(),
            reported: BTreeSet::new(),
            inventories: Some(OrdMap::new()),
            last_used: BTreeMap::new(),
            unclaimed: BTreeMap::new(),
        }));
        self.forget_moves();
        self.doubt_primaries();
        self.restore_operations();
        for deployment in self.active.clone() {
            let (time, moment, command) = (self.time, self.moment, Command::Pause { deployment });
            // Cannot fail: the deployment is active.
            let _ = self.apply(Entry { index: self.index + 1, time, moment, principal: Principal::Leader, command });
        }
        self
    }

    /// Returns the index ranges lost in restores from backups.
    pub fn gaps(&self) -> &[Gap] {
        &self.gaps
    }
}
