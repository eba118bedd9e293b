//! Moves of retained volumes. Their app may be gone, so the state keeps them by its ID and not in its record.

use crate::apply::Applier;
use crate::command::Rejected;
use model::{
    AppId, InstanceId, MoveFailure, MovePhase, MoveStep, Reservation, Retention, RetentionReason, VolumeMove,
    VolumeRole,
};
use std::sync::Arc;

impl Applier<'_> {
    /// Applies a step that the leader chose in the phase that began at the entry `generation`.
    pub(super) fn step_retained_move(&mut self, id: &AppId, generation: u64, step: MoveStep) -> Result<(), Rejected> {
        let current = self.state.running_retained_move(id).filter(|current| current.generation == generation);
        let current = current.cloned().ok_or(Rejected::NoChange)?;
        let phase = match (step, &current.phase) {
            (MoveStep::Stop, MovePhase::Copying) => MovePhase::Finishing,
            (MoveStep::Resume, MovePhase::Finishing) => MovePhase::Copying,
            (MoveStep::Switch, MovePhase::Finishing) => {
                self.retain_copy(&current).ok_or(Rejected::NoChange)?;
                MovePhase::Succeeded
            }
            (MoveStep::Fail(failure), _) => MovePhase::Failed(failure),
            _ => return Err(Rejected::NoChange),
        };
        self.enter_retained_phase(id, phase);
        Ok(())
    }

    /// Changes the phase of the running move of an app's retained volume. If the move fails, its copy is destroyed.
    pub(crate) fn enter_retained_phase(&mut self, id: &AppId, phase: MovePhase) {
        let Some(current) = self.state.running_retained_move(id).cloned() else { return };
        if matches!(phase, MovePhase::Cancelled | MovePhase::Failed(_)) {
            self.mark_reservation_for_deletion(current.target);
        }
        let n_stops = current.n_stops + u32::from(phase == MovePhase::Finishing);
        self.put_retained_move(id, VolumeMove { phase, generation: self.state.index, n_stops, ..current });
    }

    pub(super) fn put_retained_move(&mut self, id: &AppId, volume_move: VolumeMove) {
        self.state.retained_moves.insert(id.clone(), Arc::new(volume_move));
        self.touched.insert(id.clone());
    }

    /// Fails the moves whose source this entry restored, destroyed or lost, and forgets those whose volumes are gone.
    pub(super) fn update_retained_moves(&mut self) {
        for (id, latest) in self.state.retained_moves.clone() {
            let [source, target] = [latest.source, latest.target].map(|volume| self.state.reservation(volume));
            if !latest.is_running() {
                if source.is_none() && target.is_none() {
                    self.state.retained_moves.remove(&id);
                }
            } else if source.is_none() || target.is_none() {
                self.enter_retained_phase(&id, MovePhase::Failed(MoveFailure::NodeRemoved));
            } else if source.is_some_and(|source| source.retention().is_none())
                || target.is_some_and(|target| target.pending_removal)
            {
                self.enter_retained_phase(&id, MovePhase::Failed(MoveFailure::NoLongerRetained));
            }
        }
    }

    /// Gives the copy the retention of its source, which stays for a while like the source of any move.
    fn retain_copy(&mut self, current: &VolumeMove) -> Option<()> {
        let source = self.state.reservation(current.source).filter(|source| !self.state.is_mounted(source))?;
        let (retention, target) = (source.retention()?.clone(), Arc::clone(self.state.reservation(current.target)?));
        let until = retention.expiry().unwrap_or_else(|| self.now().plus_ms(self.state.volume_retention_ms()));
        let moved = Retention { reason: RetentionReason::Moved, until, is_superseded: true, ..retention.clone() };
        self.reserve_disk(target.id, 0);
        self.set_volume_role(target.id, VolumeRole::Retained(Arc::new(retention)));
        self.set_volume_role(current.source, VolumeRole::Retained(Arc::new(moved)));
        self.await_copy(current.source, &target);
        Some(())
    }

    /// Makes the apps that wait for `source` wait for its copy.
    fn await_copy(&mut self, source: InstanceId, copy: &Reservation) {
        let waiting = self.state.apps.values().filter(|app| app.missing.iter().any(|missing| missing.id == source));
        for id in waiting.map(|app| app.id.clone()).collect::<Vec<AppId>>() {
            self.change_app(&id, |app| {
                for missing in app.missing.iter_mut().filter(|missing| missing.id == source) {
                    (missing.id, missing.first_id, missing.node) = (copy.id, copy.first_id, copy.node.clone());
                }
            });
        }
        if let Some(restore) = self.restore_mut()
            && let Some(used) = restore.last_used.remove(&source)
        {
            restore.last_used.insert(copy.id, used);
        }
    }
}
