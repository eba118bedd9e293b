//! Keeps a service's roles in step with its volumes, which deployments, imports, moves and restores add and remove.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::state::State;
use model::{
    App, AppId, AppSpec, InstanceId, REPLICAS_MAX, Replication, ReplicationPhase, Reservation, RetentionReason,
    VolumeRole,
};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Applier<'_> {
    /// Adapts a service's roles to what this entry did to its volumes.
    pub(crate) fn update_replication(&mut self, id: &AppId) {
        let is_relevant = |app: &&Arc<App>| app.replication.is_some() || app.is_replicated();
        let Some(app) = self.state.apps.get(id).filter(is_relevant).map(Arc::clone) else { return };
        let Some(mut next) = app.replication.as_deref().cloned().or_else(|| self.first_roles(&app)) else { return };
        // A spare volume would only fall behind.
        let spare = self.state.volumes_of(&app).filter(|volume| matches!(volume.role, VolumeRole::Spare { .. }));
        for volume in spare.map(|volume| volume.id).collect::<Vec<_>>() {
            self.retain_volume(volume, RetentionReason::Replaced);
        }
        let active: Vec<Arc<Reservation>> = self.state.active_volumes(&app).map(Arc::clone).collect();
        next.standbys = active.iter().map(|volume| volume.id).filter(|volume| *volume != next.primary).collect();
        next.synchronous.retain(|volume| next.standbys.contains(volume));
        next.joining.retain(|volume| next.standbys.contains(volume));
        if next.phase == ReplicationPhase::Unconfirmed {
            return self.put_replication(id, Some(next));
        }
        if matches!(next.phase, ReplicationPhase::Demoting { to } if !next.synchronous.contains(&to)) {
            next.phase = ReplicationPhase::Promoting;
        }
        let primary = active.iter().find(|volume| volume.id == next.primary);
        let holder = primary.and_then(|volume| self.state.instances.get(&volume.holder?));
        // An instance from before or after replication waits for no standby.
        if holder.is_some_and(|instance| app.replica_command(instance).is_none()) {
            (next.synchronous, next.joining) = (BTreeSet::new(), BTreeSet::new());
            if !app.is_replicated() && next.standbys.is_empty() {
                return self.put_replication(id, None);
            }
        }
        let is_awaited = app.missing.iter().any(|missing| missing.id == next.primary);
        if primary.is_none() && !is_awaited && (next.is_new || active.iter().all(|volume| volume.unused)) {
            // No replica has anything that the destroyed primary had, so the service starts again.
            for volume in &active {
                if volume.unused {
                    self.stop_volume_user(volume);
                    self.mark_reservation_for_deletion(volume.id);
                } else {
                    self.retain_volume(volume.id, RetentionReason::Replaced);
                }
            }
            return self.put_replication(id, None);
        }
        if let Some(primary) = primary {
            self.mark_standbys(primary, &active);
        }
        // A standby is copied again instead of being waited for.
        if app.missing.iter().any(|missing| missing.id != next.primary) && app.running_import().is_none() {
            self.change_app(id, |app| app.missing.retain(|missing| missing.id == next.primary));
        }
        self.put_replication(id, Some(next));
    }

    /// Chooses the primary of a service that has no roles yet, once it has a volume.
    fn first_roles(&mut self, app: &App) -> Option<Replication> {
        let active: Vec<Arc<Reservation>> = self.state.active_volumes(app).map(Arc::clone).collect();
        let primary = active.iter().min_by_key(|volume| (volume.unused, volume.is_standby, volume.id))?;
        let holder = primary.holder.and_then(|id| self.state.instances.get(&id));
        let is_replica = holder.map(|instance| app.replica_command(instance).is_some());
        let is_adopted = holder.is_some_and(|instance| self.state.gaps.iter().any(|gap| gap.contains(instance.id)));
        let n_claims = active.iter().filter(|volume| !volume.unused && !volume.is_standby).count();
        let phase = if !primary.unused && (n_claims != 1 || (is_adopted && is_replica == Some(true))) {
            ReplicationPhase::Unconfirmed
        } else if is_replica == Some(false) {
            ReplicationPhase::Serving
        } else {
            ReplicationPhase::Promoting
        };
        if phase != ReplicationPhase::Unconfirmed {
            // Nothing is known of how their data relates to the primary's.
            for other in active.iter().filter(|other| other.id != primary.id && !other.unused) {
                self.retain_volume(other.id, RetentionReason::Replaced);
            }
        }
        Some(Replication {
            epoch: self.state.index,
            generation: self.state.index,
            primary: primary.id,
            phase,
            standbys: BTreeSet::new(),
            synchronous: BTreeSet::new(),
            joining: BTreeSet::new(),
            system: None,
            is_new: primary.unused,
            promotion: None,
        })
    }

    /// Records each volume's role in the volume itself, where it outlives the app. Standbys share the primary's data
    /// ID, so the service's snapshots stay one series across failovers.
    fn mark_standbys(&mut self, primary: &Reservation, volumes: &[Arc<Reservation>]) {
        for volume in volumes {
            let is_standby = volume.id != primary.id;
            let first_id = if is_standby { Some(primary.data_id()) } else { volume.first_id };
            if (volume.is_standby, volume.first_id) != (is_standby, first_id) {
                self.put_volume(Reservation { is_standby, first_id, ..Reservation::clone(volume) });
            }
        }
    }

    /// Gives a moved primary's role to its copy. A moved standby joins again like a new one.
    pub(crate) fn move_primary(&mut self, id: &AppId, source: InstanceId, target: InstanceId) {
        let current = self.state.apps.get(id).and_then(|app| app.replication.as_deref());
        if let Some(current) = current.filter(|current| current.primary == source) {
            self.put_replication(id, Some(Replication { primary: target, ..current.clone() }));
        }
    }

    /// Rejects replicas that the cluster cannot run, and a definition that would leave them without roles.
    pub(crate) fn check_replicas(&self, targets: &Targets) -> Result<(), Rejected> {
        for target in targets.apps.iter().filter(|_| !targets.cause.is_adoption()) {
            let stored = self.state.live_app(target.app());
            let (spec, instances) = match (target, stored) {
                (Target::Spec(spec, _), _) => (&**spec, spec.instances),
                (Target::Scaled(_, instances), Some(app)) => (&app.current.spec, *instances),
                _ => continue,
            };
            if let Some(why) =
                self.state.replica_obstacle(stored.map(AsRef::as_ref), spec, instances, targets.cause.is_undo())
            {
                return Err(Rejected::Replicas { app: spec.id.clone(), why });
            }
        }
        Ok(())
    }
}

impl State {
    /// Returns why an app cannot get this definition with this many instances.
    fn replica_obstacle(&self, stored: Option<&App>, spec: &AppSpec, instances: u32, is_undo: bool) -> Option<String> {
        let before = stored.map(|app| &app.current.spec);
        if !spec.is_replicated() {
            let is_same_container = before.is_some_and(|before| before.is_replicated() && before.run == spec.run);
            let has_roles = stored.is_some_and(|app| app.replication.is_some());
            return (has_roles && (instances > 1 || is_same_container)).then(|| {
                "the definition lacks the label EKIDEN_REPLICA_COMMAND; deploy the service from its app file".to_owned()
            });
        }
        if spec.autoscale().is_some() || spec.policy.is_job() {
            return Some("a replicated service can be neither autoscaled nor a job".to_owned());
        }
        if instances > REPLICAS_MAX {
            return Some(format!("it can have at most {REPLICAS_MAX} replicas"));
        }
        // A service that has lost a node must still accept other changes.
        let had =
            stored.filter(|app| app.is_replicated()).map(|app| app.instance_count().max(app.reservations.len() as u32));
        if is_undo || had.is_some_and(|had| instances <= had) {
            return None;
        }
        if let Some(old) = self.nodes().find(|node| !node.description.runs_replicas()) {
            return Some(format!(
                "the agent on {} is too old for replicas; upgrade it and its gateway first",
                old.id()
            ));
        }
        let n_nodes = self.n_nodes();
        (instances > 1 && instances as usize > n_nodes).then(|| {
            format!("{instances} replicas need {instances} nodes, and the cluster has {n_nodes}; add nodes, or lower `replicas`")
        })
    }

    /// Puts the roles of a backup in doubt, since failovers may have happened after it.
    pub(crate) fn doubt_primaries(&mut self) {
        let doubt = |roles: &mut Option<Arc<Replication>>| {
            for roles in roles.iter_mut().map(Arc::make_mut) {
                (roles.phase, roles.is_new) = (ReplicationPhase::Unconfirmed, false);
            }
        };
        let has_roles = |app: &&Arc<App>| {
            app.replication.is_some() || app.running_import().is_some_and(|import| import.replication.is_some())
        };
        for id in self.apps().filter(has_roles).map(|app| app.id.clone()).collect::<Vec<_>>() {
            self.change_directly(|applier| {
                applier.change_app(&id, |app| {
                    doubt(&mut app.replication);
                    app.import.iter_mut().for_each(|import| doubt(&mut Arc::make_mut(import).replication));
                });
            });
        }
    }
}
