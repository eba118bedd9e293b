//! Keeps the operations in step with the changes that they stand for (`docs/explanation/design/operations.md`).
//!
//! A command asks the table before it starts a change. The records begin and end after the command, from what the state
//! then shows, so no path through a kind's own state machine can leak a claim.

mod admission;
mod backups;
mod cancel;
mod outcomes;
mod records;
mod releases;
mod tracking;

use crate::apply::Applier;
use crate::command::Rejected;
use crate::state::format_version::OPERATIONS;
use model::operation::OperationChange;
use std::collections::BTreeSet;

impl Applier<'_> {
    pub(super) fn change_operation(&mut self, change: OperationChange) -> Result<(), Rejected> {
        if !self.state.supports(OPERATIONS) {
            return Err(Rejected::FormatNotEnabled);
        }
        match change {
            OperationChange::BeginBackup(request) => self.begin_backup(request),
            OperationChange::BeginVerification(request) => self.begin_verification(request),
            OperationChange::Cancel(id) => self.cancel_operation(id),
            OperationChange::Stored(id) => self.confirm_backup(id),
            OperationChange::Finish { id, failure } => self.finish_on_agent(id, failure),
            OperationChange::Discarded(id) => self.forget_void_backup(id),
        }
    }

    /// Begins and ends the records for what this entry has changed, and starts the waiters whose turn has come.
    pub(super) fn update_operations(&mut self) {
        if !self.state.supports(OPERATIONS) {
            return;
        }
        let (mut n_seen, mut visited) = (0, BTreeSet::new());
        loop {
            let mut apps = std::mem::take(&mut self.touched);
            let first = std::mem::replace(&mut n_seen, self.applied.events.len());
            self.track_events(first..n_seen);
            for app in &apps {
                self.track_app(app);
            }
            self.track_watched();
            while let Some(subject) = self.changed_claims.pop_first() {
                self.review_waiters(&subject);
            }
            visited.append(&mut apps);
            // Starting a waiter or pre-empting a holder changes apps in its turn.
            if self.touched.is_empty() {
                break;
            }
            self.update_sleep();
            self.update_volumes();
        }
        self.touched = visited;
    }
}
