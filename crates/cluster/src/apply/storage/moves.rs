//! Volume moves: the copy replaces the source in one log entry, and only if no instance has run since it was made.

use crate::apply::Applier;
use crate::command::Rejected;
use crate::state::State;
use crate::state::format_version::RETAINED_MOVES;
use model::{
    App, AppId, InstanceId, MoveFailure, MovePhase, MoveStep, NodeId, OperationKind, PathId, Reservation,
    RetentionReason, StopReason, VolumeMove, VolumeRole,
};
use std::collections::BTreeSet;
use std::sync::Arc;

fn conflict<T>(why: String) -> Result<T, Rejected> {
    Err(Rejected::VolumeConflict(why))
}

impl Applier<'_> {
    /// Starts to move a volume, and the volumes that must be on the same node because an app mounts several of them.
    pub(crate) fn start_move(&mut self, volume: InstanceId, to: &NodeId) -> Result<(), Rejected> {
        let source = self.state.reservations.get(&volume).map(Arc::clone).ok_or(Rejected::NoVolume { volume })?;
        self.start_copy(&source, to)?;
        if source.retention().is_some() {
            return Ok(());
        }
        let others = self.state.colocated_volumes(&source.app).into_iter().filter(|other| other.node != *to);
        for other in others.map(Arc::clone).collect::<Vec<Arc<Reservation>>>() {
            if other.unused && !self.state.is_mounted(&other) {
                self.mark_reservation_for_deletion(other.id);
            } else if self.live_app(&other.app)?.running_move().is_none_or(|current| current.to != *to) {
                self.state.check_scope(&self.principal, &other.app)?;
                self.start_copy(&other, to)?;
            }
        }
        Ok(())
    }

    fn start_copy(&mut self, source: &Reservation, to: &NodeId) -> Result<(), Rejected> {
        let volume = source.id;
        self.check_lock(&PathId::from(&source.app))?;
        self.state.check_movable(source)?;
        self.state.check_move_target(source, to)?;
        let previous = self.state.app(&source.app).and_then(|app| app.volume_move.clone());
        let previous = previous.filter(|previous| previous.source == volume);

        let ordinal = self.next_ordinal();
        let target = InstanceId::derive(self.state.cluster, self.state.index, ordinal);
        self.change_node(to, |node| {
            node.reservations.insert(target);
        });
        self.put_volume(Reservation {
            id: target,
            node: to.clone(),
            disk_bytes: 0,
            holder: None,
            has_data: true,
            role: VolumeRole::Incoming,
            first_id: Some(source.data_id()),
            ..source.clone()
        });
        self.reserve_disk(target, bytes_to_copy(source));
        let volume_move = VolumeMove {
            source: volume,
            target,
            from: source.node.clone(),
            to: to.clone(),
            started: self.time(),
            phase: MovePhase::Copying,
            generation: self.state.index,
            n_stops: 0,
            owes_restart: previous.as_ref().is_some_and(|previous| previous.owes_restart),
            stopped_sharers: previous.map(|previous| previous.stopped_sharers.clone()).unwrap_or_default(),
        };
        if source.retention().is_some() {
            self.put_retained_move(&source.app, volume_move);
        } else {
            self.state.retained_moves.remove(&source.app);
            self.put_move(&source.app, volume_move);
        }
        Ok(())
    }

    pub(crate) fn cancel_move(&mut self, id: &AppId) -> Result<(), Rejected> {
        self.check_lock(&PathId::from(id))?;
        if self.state.running_retained_move(id).is_some() {
            self.enter_retained_phase(id, MovePhase::Cancelled);
            return Ok(());
        }
        if self.live_app(id)?.running_move().is_none() {
            return conflict(format!("no volume of {id} is being moved"));
        }
        self.abort_moves_with(id, &MovePhase::Cancelled);
        Ok(())
    }

    /// Applies a step that the leader chose in the phase that began at the entry `generation`.
    pub(crate) fn step_move(&mut self, id: &AppId, generation: u64, step: MoveStep) -> Result<(), Rejected> {
        let app = self.live_app(id)?;
        let current = app.running_move().filter(|current| current.generation == generation);
        let current = current.cloned().ok_or(Rejected::NoChange)?;
        let source = self.state.reservations.get(&current.source).map(Arc::clone).ok_or(Rejected::NoChange)?;
        match (step, &current.phase) {
            (MoveStep::Stop, MovePhase::Copying) if !self.state.is_waiting(OperationKind::Move, id) => {
                let user = self.state.volume_user(&source).map(Arc::clone);
                let owes_restart = current.owes_restart || user.is_some();
                if let Some(instance) = user {
                    self.stop(&instance, StopReason::Drained);
                }
                let mut stopped = VolumeMove { n_stops: current.n_stops + 1, owes_restart, ..current };
                stopped.stopped_sharers.extend(self.stop_sharers(&source, StopReason::Drained));
                self.enter_phase(id, stopped, MovePhase::Finishing);
            }
            (MoveStep::Resume, MovePhase::Finishing) => self.enter_phase(id, current, MovePhase::Copying),
            (MoveStep::Switch, MovePhase::Finishing) if !self.state.is_mounted(&source) => {
                self.switch(&source, current);
            }
            (MoveStep::Fail(failure), _) => self.abort_moves_with(id, &MovePhase::Failed(failure)),
            _ => return Err(Rejected::NoChange),
        }
        Ok(())
    }

    fn switch(&mut self, source: &Reservation, current: VolumeMove) {
        let target = current.target;
        self.retain_volume(source.id, RetentionReason::Moved);
        self.change_app(&source.app, |app| {
            app.reservations.insert(target);
        });
        self.set_volume_role(target, source.role.clone());
        self.move_primary(&source.app, source.id, target);
        self.enter_phase(
            &source.app,
            VolumeMove { owes_restart: false, stopped_sharers: BTreeSet::new(), ..current },
            MovePhase::Succeeded,
        );
    }

    /// Adapts the app's move to what this entry did to its source.
    pub(crate) fn update_move(&mut self, id: &AppId) {
        let Some(latest) = self.state.apps.get(id).and_then(|app| app.volume_move.clone()) else { return };
        let source = self.state.reservations.get(&latest.source).filter(|source| source.is_attached());
        let user = source.and_then(|source| self.state.volume_user(source));
        let is_shared = || source.is_some_and(|source| self.state.sharing_instances(source).any(|it| it.is_desired()));
        if latest.is_running() && source.is_none_or(|source| source.app != *id) {
            self.abort_move(id, MovePhase::Failed(MoveFailure::SourceReplaced));
        } else if latest.phase == MovePhase::Finishing && (user.is_some() || is_shared()) {
            // An adopted container may have written since the last copy began.
            self.enter_phase(id, VolumeMove::clone(&latest), MovePhase::Copying);
        } else if latest.owes_restart && user.is_some_and(|instance| instance.is_running()) {
            self.put_move(id, VolumeMove { owes_restart: false, ..VolumeMove::clone(&latest) });
        }
        self.forget_restarted_sharers(id);
    }

    /// Ends the permission to start on a cordoned node for the sharers that run again.
    fn forget_restarted_sharers(&mut self, id: &AppId) {
        let latest = self.state.apps.get(id).and_then(|app| app.volume_move.as_deref());
        let Some(latest) = latest.filter(|latest| !latest.stopped_sharers.is_empty()) else { return };
        let is_down = |sharer: &Arc<App>| {
            let running = self.state.instances_of(sharer).filter(|it| it.is_desired() && it.is_running());
            running.count() < sharer.desired_count() as usize
        };
        let mut next = latest.clone();
        next.stopped_sharers.retain(|sharer| self.state.live_app(sharer).is_some_and(is_down));
        if next != *latest {
            self.put_move(id, next);
        }
    }

    /// Ends the app's move and those that accompany it, which would otherwise leave the volumes on different nodes.
    fn abort_moves_with(&mut self, id: &AppId, phase: &MovePhase) {
        let others = self.state.colocated_apps(id).into_keys().cloned();
        for app in others.chain([id.clone()]).collect::<BTreeSet<AppId>>() {
            self.abort_move(&app, phase.clone());
        }
    }

    /// Fails the move that a volume is part of, because its node is being removed.
    pub(crate) fn lose_moving_volume(&mut self, volume: &Reservation) {
        let running = self.state.apps.get(&volume.app).and_then(|app| app.running_move());
        if running.is_some_and(|current| [current.source, current.target].contains(&volume.id)) {
            self.abort_move(&volume.app, MovePhase::Failed(MoveFailure::NodeRemoved));
        }
    }

    /// Ends the app's running move, if it has one, and destroys the copy.
    pub(crate) fn abort_move(&mut self, id: &AppId, phase: MovePhase) {
        let Some(current) = self.state.apps.get(id).and_then(|app| app.running_move()).cloned() else { return };
        self.mark_reservation_for_deletion(current.target);
        self.enter_phase(id, current, phase);
    }

    fn enter_phase(&mut self, id: &AppId, current: VolumeMove, phase: MovePhase) {
        self.put_move(id, VolumeMove { phase, generation: self.state.index, ..current });
        self.launch_without_delay(id);
    }

    fn put_move(&mut self, id: &AppId, volume_move: VolumeMove) {
        self.change_app(id, |app| app.volume_move = Some(Arc::new(volume_move)));
    }
}

impl State {
    /// Fails the volume moves that were running when the restored backup was taken. One may have finished since, so
    /// its copy is left on its node. The agent reports the copy if the app has used it.
    pub(crate) fn forget_moves(&mut self) {
        let running = self.running_moves().map(|(app, current)| (app.clone(), current.clone()));
        for (id, current) in running.collect::<Vec<_>>() {
            self.change_directly(|applier| {
                applier.forget_reservation(current.target);
                let failed = MovePhase::Failed(MoveFailure::ClusterRestored);
                if applier.state.running_retained_move(&id).is_some() {
                    applier.enter_retained_phase(&id, failed);
                } else {
                    applier.enter_phase(&id, current, failed);
                }
            });
        }
    }

    /// Checks that a volume can be moved now.
    pub fn check_movable(&self, source: &Reservation) -> Result<(), Rejected> {
        let (id, node) = (source.id, &source.node);
        let is_retained = source.retention().is_some() && self.supports(RETAINED_MOVES);
        if !is_retained {
            let Some(app) = self.live_app(&source.app).filter(|_| source.is_attached()) else {
                return conflict(format!("volume {id} belongs to no app, and only an app's own volumes can be moved"));
            };
            self.check_admissible(OperationKind::Move, &app.id)?;
        }
        let app = &source.app;
        // The move of a retained volume has no claims, so the table does not decide it.
        let other = if is_retained { self.running_move(app) } else { self.running_retained_move(app) };
        if other.is_some() {
            return conflict(format!(
                "a volume of {app} is being moved; wait for that, or run `ekiden volume move {app} --cancel`"
            ));
        }
        if source.unused || source.has_disappeared {
            return conflict(format!("volume {id} has no data to move; see `ekiden status {app}`"));
        }
        match self.node(node) {
            Some(node) if node.is_lost() => conflict(format!(
                "volume {id} is on node {}, which is lost; bring the node back, or see `ekiden status {app}`",
                node.id()
            )),
            Some(node) if node.description.copies_volumes() => Ok(()),
            _ => conflict(format!("the agent on {node} is too old to move volumes; upgrade it first")),
        }
    }

    /// Checks that a node can receive a volume.
    pub fn check_move_target(&self, source: &Reservation, to: &NodeId) -> Result<(), Rejected> {
        let node = self.node(to).ok_or_else(|| Rejected::NoNode { node: to.clone() })?;
        let (free, needed) = (node.free().disk_bytes, bytes_to_copy(source));
        if source.node == *to {
            conflict(format!("volume {} is already on node {to}", source.id))
        } else if source.is_attached()
            && self.live_app(&source.app).is_some_and(|app| self.replica_nodes(app).any(|taken| taken == to))
        {
            conflict(format!("node {to} already has a replica of {}", source.app))
        } else if node.is_lost() {
            conflict(format!("node {to} is lost"))
        } else if !node.is_schedulable() {
            conflict(format!("node {to} accepts no new instances; see `ekiden node show {to}`"))
        } else if !node.description.copies_volumes() {
            conflict(format!("the agent on {to} is too old to move volumes; upgrade it first"))
        } else if free < needed {
            let (free, needed) = (free >> 20, needed >> 20);
            conflict(format!("node {to} has {free} MiB of unreserved disk, and the volume needs {needed} MiB"))
        } else {
            Ok(())
        }
    }
}

/// Returns the disk space that the copy of a volume reserves. A retained volume itself reserves none.
fn bytes_to_copy(source: &Reservation) -> u64 {
    source.retention().map_or(source.disk_bytes, |retention| retention.definition.volume_bytes())
}
