//! A successful migration is in the database when its deployment succeeds. Afterwards only a user's import or forced
//! promotion removes it: a failed import does not, and an automatic restore runs it again.

use super::writes::{ended_import, forces_promotion};
use super::{Check, SimEvent};
use crate::sim::operations::project::{MIGRATION, primary_volume};
use cluster::{DeploymentId, Event, ImportOutcome, Outcome, RunCause, RunOutcome, State};

#[derive(Default)]
pub(super) struct Schema {
    /// The last successful migration's write and deployment.
    last: Option<(u64, DeploymentId)>,
    /// A user has replaced the data since, or a restore has run the migration again.
    is_superseded: bool,
}

impl Check for Schema {
    fn name(&self) -> &'static str {
        "schema"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Data { taken: Some(taken), disks, .. } = *fact else { return Ok(()) };
        let has = |state: &State, write: u64| {
            let contents = primary_volume(state).and_then(|volume| disks.contents(volume.id));
            contents.is_some_and(|contents| contents.writes.contains(&write))
        };
        if forces_promotion(taken) {
            self.last = None;
        }
        for event in taken.result.iter().flat_map(|applied| &applied.events) {
            if let Event::RunChanged { run, .. } = event
                && let RunCause::Deployed(deployment) = run.cause
                && run.end.as_ref().is_some_and(|end| end.outcome == RunOutcome::Succeeded)
                && let Some(write) = run.instance.and_then(|instance| disks.migrations.get(&instance))
            {
                *self = Self { last: Some((*write, deployment)), is_superseded: false };
            }
            if let (Event::DeploymentEnded { deployment }, Some((write, id))) = (event, self.last)
                && deployment.id == id
                && deployment.outcome == Some(Outcome::Succeeded)
                && !has(&taken.before, write)
            {
                return Err(format!("deployment {id} succeeded, but the database lacks its migration"));
            }
        }
        let Some((import, (write, id))) = ended_import(taken).zip(self.last) else { return Ok(()) };
        if self.is_superseded || has(&taken.after, write) {
            return Ok(());
        }
        let runs_again = taken.after.app(&MIGRATION).is_some_and(|job| job.run().is_some());
        self.is_superseded = import.outcome == Some(ImportOutcome::Succeeded) && (runs_again || !import.is_automatic);
        if self.is_superseded {
            Ok(())
        } else {
            Err(format!("the migration of deployment {id} was lost by {import:?}"))
        }
    }
}
