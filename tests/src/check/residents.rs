//! Checks that a persistent volume stays on its node, has one user at a time, and is destroyed only when that is
//! allowed.

use super::{Check, DockerAction, SimEvent, host_of, is_resident, target_version, volumes};
use crate::sim::docker::{Phase, SimDocker};
use crate::sim::machine::AppliedEntry;
use cluster::{
    AppId, Command, Condition, Event, Instance, InstanceId, NodeId, NodeStatus, State, TerminationKind, VolumeChange,
};
use std::collections::BTreeMap;

/// All reservations of the run.
#[derive(Default)]
pub(super) struct Residents {
    reservations: BTreeMap<InstanceId, Reservation>,
}

struct Reservation {
    app: AppId,
    node: NodeId,
    /// The instance that holds it, from launch until its container is confirmed removed.
    holder: Option<InstanceId>,
    /// The data may be destroyed: a user requested it, its retention expired, or no container ever started with it.
    released: bool,
    /// Since when it belongs to no app, in cluster time.
    retained_at: Option<u64>,
    /// A start failed before any container used it, so destroying it is optional.
    unused: bool,
    created: bool,
    /// Its node was removed from the cluster.
    node_removed: bool,
    /// The log entry in which its removed node brought it back.
    returned_in: Option<u64>,
    /// It came back to an app that had other data by then. No user gave it up, so it must not expire.
    is_left_behind: bool,
    /// A container has run with it.
    ran: bool,
}

impl Reservation {
    fn new(app: &AppId, node: &NodeId, holder: Option<InstanceId>) -> Self {
        Self {
            app: app.clone(),
            node: node.clone(),
            holder,
            released: false,
            retained_at: None,
            unused: false,
            created: false,
            node_removed: false,
            returned_in: None,
            is_left_behind: false,
            ran: false,
        }
    }
}

impl Check for Residents {
    fn name(&self) -> &'static str {
        "residents"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Applied { first: true, taken, .. } => {
                self.record_releases(taken);
                let events = taken.result.iter().flat_map(|it| &it.events);
                events.into_iter().try_for_each(|event| self.check_event(taken, event))
            }
            SimEvent::Docker { node, did, engine } => self.check_docker_action(node, *did, engine),
            SimEvent::Quiescent { states, engines, .. } => {
                states.first().map_or(Ok(()), |it| self.check_quiescent(&it.1, engines))
            }
            _ => Ok(()),
        }
    }
}

impl Residents {
    fn record_releases(&mut self, taken: &AppliedEntry) {
        let Ok(applied) = &taken.result else { return };
        if let Command::RemoveNode { node } = &taken.entry.command {
            for it in self.reservations.values_mut().filter(|it| host_of(&it.node) == host_of(node)) {
                (it.released, it.node_removed) = (true, true);
            }
        }
        let wiped = match &taken.entry.command {
            Command::Kill { wipe: true, .. } => applied.killed.as_slice(),
            _ => &[],
        };
        for reservation in wiped.iter().filter_map(|it| taken.before.instance(*it)?.reservation) {
            self.reservations.entry(reservation).and_modify(|it| it.released = true);
        }
        if let Command::ChangeVolumes { change: VolumeChange::Remove { volume } } = &taken.entry.command {
            self.reservations.entry(*volume).and_modify(|it| it.released = true);
        }
        for event in &applied.events {
            if let Event::InstanceChanged { instance } = event
                && matches!(&instance.condition, Condition::Ended(it) if it.kind == TerminationKind::NotStarted)
                && let Some(it) = instance.reservation.and_then(|it| self.reservations.get_mut(&it))
            {
                it.unused |= !it.ran;
            }
            if let Event::AppRemoved { app } = event
                && taken.before.format_version() < volumes::LEVEL
            {
                self.reservations.values_mut().filter(|it| it.app == *app).for_each(|it| it.released = true);
            }
        }
    }

    fn check_event(&mut self, taken: &AppliedEntry, event: &Event) -> Result<(), String> {
        match event {
            Event::InstanceLaunched { instance } => self.launched(&taken.before, instance),
            Event::InstanceRemoved { instance } => {
                if let Some(it) = instance.reservation.and_then(|it| self.reservations.get_mut(&it)) {
                    it.holder.take_if(|it| *it == instance.id);
                }
                Ok(())
            }
            Event::ReservationChanged { reservation } => self.changed(&taken.after, reservation),
            _ => Ok(()),
        }
    }

    fn changed(&mut self, state: &State, now: &cluster::Reservation) -> Result<(), String> {
        // An import creates its volumes before it launches instances.
        let it = self.reservations.entry(now.id).or_insert_with(|| Reservation::new(&now.app, &now.node, None));
        let moment = state.moment().0;
        if !now.pending_removal {
            // A removed node that joins again brings the volume back.
            if std::mem::take(&mut it.node_removed) {
                it.released = false;
                it.returned_in = Some(state.index());
            }
            it.retained_at = now.retention().map(|_| moment);
            it.is_left_behind =
                it.retained_at.is_some() && (it.is_left_behind || it.returned_in == Some(state.index()));
            return Ok(());
        }
        let has_expired = it.retained_at.is_some_and(|at| at + state.settings().volume_retention_ms <= moment);
        let is_empty = it.unused || (!it.ran && it.holder.is_none());
        it.released |= is_empty || (has_expired && !it.is_left_behind);
        if it.released {
            Ok(())
        } else {
            Err(format!("volume {} is marked for destruction without a request or expiry", now.id))
        }
    }

    fn launched(&mut self, before: &State, instance: &Instance) -> Result<(), String> {
        let Some(wanted) = before.app(&instance.app).and_then(|it| target_version(it)).map(|it| &it.spec) else {
            return Ok(());
        };
        let id = instance.id;
        let Some(reservation) = instance.reservation else {
            let stays = is_resident(wanted);
            return if stays {
                Err(format!("resident instance {id} was launched without a reservation"))
            } else {
                Ok(())
            };
        };
        let own = self.reservations.values().filter(|it| it.app == instance.app && !it.released).count();
        // With spare and retained volumes, the `volumes` checker verifies which one an instance gets.
        let counts_all = before.format_version() < volumes::LEVEL;
        match self.reservations.get_mut(&reservation) {
            None if counts_all && own >= wanted.instances as usize => {
                return Err(format!("{id} got a new volume although {own} volumes of {} exist", instance.app));
            }
            None => {
                self.reservations.insert(reservation, Reservation::new(&instance.app, &instance.node, Some(id)));
            }
            Some(it) => {
                if it.app != instance.app || host_of(&it.node) != host_of(&instance.node) {
                    return Err(format!("{id} was placed on {}, but its volume is on {}", instance.node, it.node));
                }
                if it.released || it.retained_at.is_some() {
                    return Err(format!("{id} was launched on {reservation}, which is retained or to be destroyed"));
                }
                if let Some(holder) = it.holder.replace(id) {
                    return Err(format!("{id} was launched on {reservation}, which {holder} still holds"));
                }
            }
        }
        Ok(())
    }

    fn check_docker_action(&mut self, node: &NodeId, did: DockerAction<'_>, engine: &SimDocker) -> Result<(), String> {
        let users = |volume: InstanceId| engine.containers.values().filter(move |it| it.volume == Some(volume));
        match did {
            DockerAction::CreatedVolume(volume) => match self.reservations.get_mut(&volume) {
                Some(it) if host_of(&it.node) != host_of(node) => {
                    Err(format!("{node}: volume {volume} was created here but is reserved on {}", it.node))
                }
                Some(it) if it.created => Err(format!("{node}: volume {volume} was recreated, losing its data")),
                Some(it) => {
                    it.created = true;
                    Ok(())
                }
                None => Err(format!("{node}: volume {volume} was created without a reservation")),
            },
            DockerAction::DestroyedVolume(volume) => {
                if self.reservations.get(&volume).is_none_or(|it| !it.released) {
                    return Err(format!("{node}: volume {volume} was destroyed without a request"));
                }
                match users(volume).next() {
                    Some(it) => Err(format!("{node}: volume {volume} was destroyed while {} used it", it.instance)),
                    None => Ok(()),
                }
            }
            DockerAction::Started(name, _) => {
                let volume = engine.containers.get(name).and_then(|it| it.volume);
                if let Some(it) = volume.and_then(|it| self.reservations.get_mut(&it)) {
                    it.ran = true;
                    it.unused = false;
                }
                let running = volume.map_or(0, |it| users(it).filter(|it| it.phase == Phase::Running).count());
                if running > 1 {
                    Err(format!("{node}: {running} containers write to volume {volume:?}"))
                } else {
                    Ok(())
                }
            }
            _ => Ok(()),
        }
    }

    /// Checks that exactly the released volumes are gone.
    fn check_quiescent(&self, state: &State, engines: &[(NodeId, SimDocker)]) -> Result<(), String> {
        for (id, it) in self.reservations.iter().filter(|it| !it.1.node_removed) {
            let engine = engines.iter().find(|(node, _)| host_of(node) == host_of(&it.node));
            let is_ready = |node| state.node(node).is_some_and(|it| it.status == NodeStatus::Ready);
            let Some((_, engine)) = engine.filter(|it| is_ready(&it.0)) else { continue };
            let on_disk = engine.volumes.contains(id);
            let in_books = state.reservation(*id).is_some();
            if !it.released && it.retained_at.is_some() && !it.is_left_behind {
                return Err(format!("{}: volume {id} is retained and has not expired", it.node));
            }
            // An agent keeps a volume for as long as a container has it, and only a user removes an orphan.
            let has_orphan = engine
                .containers
                .values()
                .any(|container| container.volume == Some(*id) && state.instance(container.instance).is_none());
            if it.released && (on_disk || in_books) && !has_orphan {
                return Err(format!("{}: volume {id} should have been destroyed", it.node));
            }
            if !it.released && (on_disk != it.created || !in_books) {
                return Err(format!("{}: volume {id} disappeared without a request", it.node));
            }
        }
        Ok(())
    }
}
