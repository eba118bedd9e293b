//! Every operation ends, and leaves no volume or stopped app behind. Nothing delays a failover.

use super::{Check, SimEvent};
use crate::sim::machine::AppliedEntry;
use cluster::{Command, ReplicationStep, State, VolumeChange, VolumeRole};

#[derive(Default)]
pub(super) struct Operations;

impl Check for Operations {
    fn name(&self) -> &'static str {
        "operations"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Applied { first: true, taken, .. } => {
                check_promotion(taken)?;
                check_volumes(&taken.after)
            }
            SimEvent::Quiescent { states, .. } => states.iter().try_for_each(|(_, state)| check_ended(state)),
            _ => Ok(()),
        }
    }
}

fn check_promotion(taken: &AppliedEntry) -> Result<(), String> {
    if let Command::ChangeVolumes { change } = &taken.entry.command
        && let VolumeChange::StepReplication { app, generation, step: ReplicationStep::Promote(_) } = change
        && let Some(roles) = taken.before.app(app).and_then(|app| app.replication.as_ref())
        && roles.generation == *generation
        && let Err(rejected) = &taken.result
    {
        return Err(format!("a failover of {app} was rejected: {rejected}"));
    }
    Ok(())
}

/// Checks that a volume which is set aside for an import or a move still belongs to one.
fn check_volumes(state: &State) -> Result<(), String> {
    for volume in state.reservations().filter(|volume| !volume.pending_removal) {
        let Some(app) = state.app(&volume.app) else { continue };
        let is_stranded = match volume.role {
            VolumeRole::Fallback => app.running_import().is_none_or(|import| !import.previous.contains(&volume.id)),
            VolumeRole::Incoming => app.running_move().is_none_or(|current| current.target != volume.id),
            _ => false,
        };
        if is_stranded {
            return Err(format!("volume {} is stranded as {:?}", volume.id, volume.role));
        }
    }
    Ok(())
}

fn check_ended(state: &State) -> Result<(), String> {
    let open = state.active_operations().chain(state.void_backups());
    let open: Vec<_> = open.map(|operation| (operation.title(), &operation.waiting_for)).collect();
    if !open.is_empty() {
        return Err(format!("these have not ended: {open:?}"));
    }
    for app in state.apps().filter(|app| !app.is_job()) {
        let n_running =
            state.instances_of(app).filter(|instance| instance.is_desired() && instance.is_running()).count();
        if app.sleep.is_some() || n_running < super::n_desired(app) as usize {
            return Err(format!("{} is left with {n_running} instances", app.id));
        }
    }
    Ok(())
}
