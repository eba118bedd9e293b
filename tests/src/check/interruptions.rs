//! Accepted work is cut short only by a fault, by recovery, or by a user who asks for that. A planned change does not
//! stop what a backup, a job or a migration is using.

use super::{Check, SimEvent};
use crate::sim::machine::AppliedEntry;
use crate::sim::operations::project::{MIGRATION, primary_volume};
use cluster::{
    Command, Event, Goal, Instance, Operation, Outcome, ReplicationPhase, SleepPhase, State, StopReason, VolumeChange,
};
use model::operation::{BackupSource, BackupStage, OperationFailure, OperationOutcome};

#[derive(Default)]
pub(super) struct Interruptions;

impl Check for Interruptions {
    fn name(&self) -> &'static str {
        "interruptions"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Data { state, taken, store, .. } = *fact else { return Ok(()) };
        let is_active = |id| state.operation(id).is_some_and(|operation| operation.is_active());
        if let Some([new, old]) =
            store.collisions.iter().find(|[new, old]| new != old && is_active(*new) && is_active(*old))
        {
            return Err(format!("operation {new} was admitted, but its agent is busy with {old}"));
        }
        for (backup, _) in readers(state) {
            let app = backup.app().and_then(|id| state.app(id)).filter(|app| app.desired_count() > 0);
            let phase = app.and_then(|app| app.replication.as_ref()).map(|roles| roles.phase);
            if matches!(phase, Some(ReplicationPhase::Demoting { .. })) {
                return Err(format!("the primary shuts down during the {}", backup.title()));
            }
        }
        let Some(taken) = taken else { return Ok(()) };
        taken.result.iter().flat_map(|applied| &applied.events).try_for_each(|event| check_event(taken, event))
    }
}

fn check_event(taken: &AppliedEntry, event: &Event) -> Result<(), String> {
    let is_unforced =
        matches!(taken.entry.command, Command::PutApps { force: false, .. } | Command::SetSecret { force: false, .. });
    match event {
        Event::InstanceStopping { instance } => check_stop(taken, instance),
        Event::SleepChanged { app, phase: Some(SleepPhase::Asleep) }
            if taken.before.app(app).is_some_and(|job| job.run().is_some()) =>
        {
            Err(format!("{app} was put to sleep during a run"))
        }
        Event::DeploymentEnded { deployment }
            if is_unforced
                && matches!(deployment.outcome, Some(Outcome::Superseded { .. }))
                && taken.before.deployment(deployment.id).is_some() =>
        {
            Err(format!("deployment {} was superseded without force", deployment.id))
        }
        Event::OperationChanged { operation }
            if operation.outcome() == Some(&OperationOutcome::Failed(OperationFailure::NoInstance))
                && operation.app().and_then(|id| taken.after.app(id)).is_some_and(|app| app.desired_count() > 0) =>
        {
            Err(format!("the {} failed because its instance was still starting", operation.title()))
        }
        _ => Ok(()),
    }
}

fn check_stop(taken: &AppliedEntry, instance: &Instance) -> Result<(), String> {
    let (state, command, id) = (&taken.after, &taken.entry.command, instance.id);
    let is_fault = matches!(
        instance.goal,
        Goal::Stop(StopReason::Unhealthy | StopReason::Ended | StopReason::Lost | StopReason::Stuck)
    );
    if is_fault || matches!(command, Command::Kill { .. }) {
        return Ok(());
    }
    if let Some((backup, _)) = readers(state).find(|(_, source)| source.instance == Some(id)) {
        return Err(format!("{id} got {:?} during the {}", instance.goal, backup.title()));
    }
    if !matches!(command, Command::ChangeVolumes { change: VolumeChange::StepMove { .. } }) {
        return Ok(());
    }
    let is_migrating = state.instances().any(|job| job.app == *MIGRATION && job.is_desired() && job.is_running());
    if is_migrating && primary_volume(state).is_some_and(|volume| volume.holder == Some(id)) {
        Err("a move stopped the database during a migration".to_owned())
    } else if state.app(&instance.app).is_some_and(|app| app.is_job()) {
        Err(format!("a move stopped the job {}", instance.app))
    } else {
        Ok(())
    }
}

/// Returns the backups that are reading their data.
fn readers(state: &State) -> impl Iterator<Item = (&Operation, &BackupSource)> {
    state.active_operations().filter_map(|operation| {
        let backup = operation.backup().filter(|backup| backup.stage == BackupStage::Unconfirmed)?;
        Some((&**operation, backup.source.as_ref()?))
    })
}
