//! Checks that a persistent volume stays on its node, has one user at a time, and is destroyed only when that is
//! allowed.

use super::{Check, Did, Fact, aim, home, is_resident, volumes};
use crate::sim::docker::{Engine, Phase};
use crate::sim::machine::Taken;
use cluster::{
    AppId, Command, Condition, EndKind, Event, Instance, InstanceId, NodeId, NodeStatus, State, VolumeChange,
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
    given_up: bool,
    /// Since when it belongs to no app, in cluster time.
    retained_at: Option<u64>,
    /// A start failed before any container used it, so destroying it is optional.
    unused: bool,
    made: bool,
    /// Its node was removed from the cluster.
    forgotten: bool,
    /// A container has run with it.
    ran: bool,
}

impl Reservation {
    fn new(app: &AppId, node: &NodeId, holder: Option<InstanceId>) -> Self {
        Self {
            app: app.clone(),
            node: node.clone(),
            holder,
            given_up: false,
            retained_at: None,
            unused: false,
            made: false,
            forgotten: false,
            ran: false,
        }
    }
}

impl Check for Residents {
    fn name(&self) -> &'static str {
        "residents"
    }

    fn see(&mut self, fact: &Fact<'_>) -> Result<(), String> {
        match fact {
            Fact::Applied { first: true, taken, .. } => {
                self.take_orders(taken);
                let events = taken.result.iter().flat_map(|it| &it.events);
                events.into_iter().try_for_each(|event| self.happened(taken, event))
            }
            Fact::Docker { node, did, engine } => self.did(node, *did, engine),
            Fact::Calm { states, engines, .. } => states.first().map_or(Ok(()), |it| self.at_rest(&it.1, engines)),
            _ => Ok(()),
        }
    }
}

impl Residents {
    fn take_orders(&mut self, taken: &Taken) {
        let Ok(applied) = &taken.result else { return };
        if let Command::RemoveNode { node } = &taken.entry.command {
            for it in self.reservations.values_mut().filter(|it| home(&it.node) == home(node)) {
                (it.given_up, it.forgotten) = (true, true);
            }
        }
        let wiped = match &taken.entry.command {
            Command::Kill { wipe: true, .. } => applied.killed.as_slice(),
            _ => &[],
        };
        for reservation in wiped.iter().filter_map(|it| taken.before.instance(*it)?.reservation) {
            self.reservations.entry(reservation).and_modify(|it| it.given_up = true);
        }
        if let Command::ChangeVolumes { change: VolumeChange::Remove { volume } } = &taken.entry.command {
            self.reservations.entry(*volume).and_modify(|it| it.given_up = true);
        }
        for event in &applied.events {
            if let Event::InstanceChanged { instance } = event
                && matches!(&instance.condition, Condition::Ended(it) if it.kind == EndKind::NotStarted)
                && let Some(it) = instance.reservation.and_then(|it| self.reservations.get_mut(&it))
            {
                it.unused |= !it.ran;
            }
            if let Event::AppRemoved { app } = event
                && taken.before.level() < volumes::LEVEL
            {
                self.reservations.values_mut().filter(|it| it.app == *app).for_each(|it| it.given_up = true);
            }
        }
    }

    fn happened(&mut self, taken: &Taken, event: &Event) -> Result<(), String> {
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
        if !now.doomed {
            it.retained_at = now.retention().map(|_| moment);
            return Ok(());
        }
        let has_expired = it.retained_at.is_some_and(|at| at + state.settings().volume_retention_ms <= moment);
        let is_empty = it.unused || (!it.ran && it.holder.is_none());
        it.given_up |= is_empty || has_expired;
        if it.given_up {
            Ok(())
        } else {
            Err(format!("volume {} is marked for destruction without a request or expiry", now.id))
        }
    }

    fn launched(&mut self, before: &State, instance: &Instance) -> Result<(), String> {
        let Some(wanted) = before.app(&instance.app).and_then(|it| aim(it)).map(|it| &it.spec) else { return Ok(()) };
        let id = instance.id;
        let Some(reservation) = instance.reservation else {
            let stays = is_resident(wanted);
            return if stays {
                Err(format!("resident instance {id} was launched without a reservation"))
            } else {
                Ok(())
            };
        };
        let own = self.reservations.values().filter(|it| it.app == instance.app && !it.given_up).count();
        // With spare and retained volumes, the `volumes` checker verifies which one an instance gets.
        let counts_all = before.level() < volumes::LEVEL;
        match self.reservations.get_mut(&reservation) {
            None if counts_all && own >= wanted.instances as usize => {
                return Err(format!("{id} got a new volume although {own} volumes of {} exist", instance.app));
            }
            None => {
                self.reservations.insert(reservation, Reservation::new(&instance.app, &instance.node, Some(id)));
            }
            Some(it) => {
                if it.app != instance.app || home(&it.node) != home(&instance.node) {
                    return Err(format!("{id} was placed on {}, but its volume is on {}", instance.node, it.node));
                }
                if it.given_up || it.retained_at.is_some() {
                    return Err(format!("{id} was launched on {reservation}, which is retained or to be destroyed"));
                }
                if let Some(holder) = it.holder.replace(id) {
                    return Err(format!("{id} was launched on {reservation}, which {holder} still holds"));
                }
            }
        }
        Ok(())
    }

    fn did(&mut self, node: &NodeId, did: Did<'_>, engine: &Engine) -> Result<(), String> {
        let users = |volume: InstanceId| engine.containers.values().filter(move |it| it.volume == Some(volume));
        match did {
            Did::MadeVolume(volume) => match self.reservations.get_mut(&volume) {
                Some(it) if home(&it.node) != home(node) => {
                    Err(format!("{node}: volume {volume} was created here but is reserved on {}", it.node))
                }
                Some(it) if it.made => Err(format!("{node}: volume {volume} was recreated, losing its data")),
                Some(it) => {
                    it.made = true;
                    Ok(())
                }
                None => Err(format!("{node}: volume {volume} was created without a reservation")),
            },
            Did::DestroyedVolume(volume) => {
                if self.reservations.get(&volume).is_none_or(|it| !it.given_up) {
                    return Err(format!("{node}: volume {volume} was destroyed without a request"));
                }
                match users(volume).next() {
                    Some(it) => Err(format!("{node}: volume {volume} was destroyed while {} used it", it.instance)),
                    None => Ok(()),
                }
            }
            Did::Started(name, _) => {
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
    fn at_rest(&self, state: &State, engines: &[(NodeId, Engine)]) -> Result<(), String> {
        for (id, it) in self.reservations.iter().filter(|it| !it.1.forgotten) {
            let engine = engines.iter().find(|(node, _)| home(node) == home(&it.node));
            let is_ready = |node| state.node(node).is_some_and(|it| it.status == NodeStatus::Ready);
            let Some((_, engine)) = engine.filter(|it| is_ready(&it.0)) else { continue };
            let on_disk = engine.volumes.contains(id);
            let in_books = state.reservation(*id).is_some();
            if !it.given_up && it.retained_at.is_some() {
                return Err(format!("{}: volume {id} is retained and has not expired", it.node));
            }
            if it.given_up && (on_disk || in_books) {
                return Err(format!("{}: volume {id} should have been destroyed", it.node));
            }
            if !it.given_up && (on_disk != it.made || !in_books) {
                return Err(format!("{}: volume {id} disappeared without a request", it.node));
            }
        }
        Ok(())
    }
}
