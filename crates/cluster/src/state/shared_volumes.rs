//! Queries about shared volumes: which apps share them, and which volumes a sharer's next instance mounts.

use crate::state::State;
use imbl::{OrdMap, OrdSet};
use model::protocol::SharedMount;
use model::{App, AppId, AppSpec, Instance, InstanceId, NodeId, Reservation};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// The apps that mount each app's volumes, according to their desired definitions.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharerIndex(OrdMap<AppId, OrdSet<AppId>>);

/// An app whose volumes a new instance mounts.
pub(crate) struct Owner<'a> {
    pub(crate) app: &'a App,
    /// Its volume. If it has none yet, the launch creates it, so the sharer need not wait for the owner to start.
    pub(crate) volume: Option<&'a Reservation>,
}

/// Why a sharer cannot start yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharerWait {
    owner: AppId,
    cause: Cause,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Cause {
    Undeclared(String),
    Importing,
    Moving(NodeId),
    DataMissing,
    NotLoaded,
    SeveralVolumes,
    ClusterRestore,
    /// The owner's volume is on `node`, and another volume of the sharer on `other`.
    Split {
        node: NodeId,
        other: NodeId,
    },
}

impl SharerIndex {
    pub(crate) fn of<'a>(specs: impl Iterator<Item = &'a AppSpec>) -> Self {
        let mut index = Self::default();
        specs.for_each(|spec| index.replace(None, Some(spec)));
        index
    }

    /// Updates the index for an added, changed or removed app.
    pub(crate) fn replace(&mut self, before: Option<&AppSpec>, after: Option<&AppSpec>) {
        if let Some(spec) = before {
            for owner in spec.volume_owners() {
                let Some(sharers) = self.0.get_mut(&owner) else { continue };
                sharers.remove(&spec.id);
                if sharers.is_empty() {
                    self.0.remove(&owner);
                }
            }
        }
        if let Some(spec) = after {
            for owner in spec.volume_owners() {
                self.0.entry(owner).or_default().insert(spec.id.clone());
            }
        }
    }
}

impl State {
    /// Returns the apps whose definitions mount a volume of `owner`.
    pub(crate) fn sharers_of<'a>(&'a self, owner: &AppId) -> impl Iterator<Item = &'a Arc<App>> + use<'a> {
        self.lookups.sharers.0.get(owner).into_iter().flatten().filter_map(|id| self.apps.get(id))
    }

    /// Returns the apps that shared volumes keep on one node with `id`, including itself. It is empty if there are none.
    pub(crate) fn colocated_apps(&self, id: &AppId) -> BTreeMap<&AppId, &App> {
        let mut found = BTreeMap::new();
        if self.lookups.sharers.0.is_empty() {
            return found;
        }
        let mut next: Vec<&Arc<App>> = self.live_app(id).into_iter().collect();
        while let Some(app) = next.pop() {
            if found.insert(&app.id, app.as_ref()).is_none() {
                next.extend(self.sharers_of(&app.id));
                next.extend(app.current.spec.volume_owners().iter().filter_map(|owner| self.live_app(owner)));
            }
        }
        if found.len() == 1 {
            found.clear();
        }
        found
    }

    /// Returns the active volumes of the other apps that stay on one node with `id`.
    pub(crate) fn colocated_volumes(&self, id: &AppId) -> Vec<&Arc<Reservation>> {
        let others = self.colocated_apps(id).into_values().filter(|other| other.id != *id);
        others.flat_map(|other| self.active_volumes(other)).collect()
    }

    /// Returns the instances of other apps that mount a volume, until their containers are confirmed removed.
    pub(crate) fn sharing_instances<'a>(&'a self, volume: &'a Reservation) -> impl Iterator<Item = &'a Arc<Instance>> {
        let on_node = self.node(&volume.node).into_iter().flat_map(|node| &node.instances);
        let instances = on_node.filter_map(|id| self.instances.get(id));
        instances.filter(|instance| instance.shared.values().any(|id| *id == volume.id))
    }

    /// Returns the apps that should run on an active volume of another app, and are not healthy on it alone yet.
    pub fn pending_sharers(&self, volume: &Reservation) -> Vec<&AppId> {
        let owner = volume.app.name_in_group();
        let is_pending = |app: &&Arc<App>| {
            let mut n_healthy = 0;
            for instance in self.instances_of(app).filter(|instance| !self.is_unreachable(instance)) {
                if instance.shared.get(owner).is_some_and(|id| *id != volume.id) && !instance.has_ended() {
                    return true;
                }
                n_healthy += u32::from(instance.is_desired() && app.is_instance_healthy(instance));
            }
            !app.is_job() && n_healthy < app.desired_count()
        };
        self.sharers_of(&volume.app).filter(|_| volume.is_active()).filter(is_pending).map(|app| &app.id).collect()
    }

    /// Returns what an agent needs to mount a volume in a sharer.
    pub(crate) fn shared_mount(&self, reservation: InstanceId) -> SharedMount {
        let volume = self.reservation(reservation);
        let owner = volume.and_then(|volume| self.app(&volume.app));
        let seeded = owner.into_iter().flat_map(|owner| owner.current.spec.seeded_volumes()).map(str::to_owned);
        SharedMount { reservation, has_data: volume.is_some_and(|volume| volume.has_data), seeded: seeded.collect() }
    }

    /// Returns whether any instance holds or shares a volume.
    pub(crate) fn is_mounted(&self, volume: &Reservation) -> bool {
        volume.holder.is_some() || self.sharing_instances(volume).next().is_some()
    }

    /// Returns whether each of these reservations is the current volume of the app that `sharer` names.
    pub(crate) fn are_current_volumes(&self, sharer: &AppId, shared: &BTreeMap<String, InstanceId>) -> bool {
        shared.iter().all(|(owner, id)| {
            self.reservation(*id).is_some_and(|volume| volume.is_active() && volume.app == sharer.sibling(owner))
        })
    }

    /// Returns the owners of the volumes that a new instance of `app` mounts, or why it cannot start yet.
    pub(crate) fn owners_for<'a>(&'a self, app: &'a App) -> Result<Vec<Owner<'a>>, SharerWait> {
        let spec = &app.target_version().unwrap_or(&app.current).spec;
        let mut node = self.active_volumes(app).next().filter(|_| spec.is_resident()).map(|own| &own.node);
        let (mut owners, mut seen) = (Vec::new(), BTreeSet::new());
        for shared in spec.shared_volumes() {
            let id = app.id.sibling(&shared.app);
            let wait = |cause| SharerWait { owner: id.clone(), cause };
            let owner = self.live_app(&id).filter(|owner| declares(&owner.current.spec, &shared.name));
            let owner = owner.ok_or_else(|| wait(Cause::Undeclared(shared.name.clone())))?;
            let volume = self.shareable_volume(owner).map_err(wait)?;
            if let Some(volume) = volume {
                let other = *node.get_or_insert(&volume.node);
                if *other != volume.node {
                    return Err(wait(Cause::Split { node: volume.node.clone(), other: other.clone() }));
                }
            }
            if seen.insert(&shared.app) {
                owners.push(Owner { app: owner, volume });
            }
        }
        Ok(owners)
    }

    /// Returns the volume that sharers may mount now, or `None` if they may create it.
    fn shareable_volume<'a>(&'a self, owner: &'a App) -> Result<Option<&'a Reservation>, Cause> {
        let mut volumes = self.active_volumes(owner).map(AsRef::as_ref);
        let volume = volumes.next();
        let is_unreported = volume.is_some_and(|volume| self.is_unreported(&volume.node));
        if owner.running_import().is_some() {
            Err(Cause::Importing)
        } else if let Some(current) = owner.finishing_move() {
            Err(Cause::Moving(current.to.clone()))
        } else if volumes.next().is_some() {
            Err(Cause::SeveralVolumes)
        } else if is_unreported || self.unsaved_orphans(&owner.id).next().is_some() {
            Err(Cause::ClusterRestore)
        } else if volume.is_none() && self.n_new_volumes(owner, 1) == 0 {
            Err(Cause::DataMissing)
        } else if owner.current.spec.policy.settings.data_snapshot.is_set() && !self.has_loaded_volume(owner) {
            Err(Cause::NotLoaded)
        } else {
            Ok(volume)
        }
    }

    /// Returns whether an app has started on its volume, and so has loaded any initial snapshot.
    pub(crate) fn has_loaded_volume(&self, owner: &App) -> bool {
        self.active_volumes(owner).any(|volume| {
            let is_running = self.volume_user(volume).is_some_and(|instance| instance.is_running());
            // A short job may exit before its agent reports it as running.
            volume.has_data || is_running || (owner.is_job() && !volume.unused)
        })
    }

    /// Returns the node on which a move has stopped `app`. It may start there again even if the node is cordoned.
    pub(crate) fn restart_node(&self, app: &App) -> Option<&NodeId> {
        let as_sharer = || {
            let owners = app.target_version()?.spec.volume_owners();
            let mut moves = owners.iter().filter_map(|owner| self.live_app(owner)?.volume_move.as_deref());
            moves.find(|latest| latest.stopped_sharers.contains(&app.id)).map(|latest| latest.source)
        };
        Some(&self.reservation(app.volume_to_restart().or_else(as_sharer)?)?.node)
    }
}

/// Returns whether a definition has a persistent volume with this name.
pub(crate) fn declares(spec: &AppSpec, name: &str) -> bool {
    spec.persistent_volumes().any(|volume| volume.container_path == name)
}

impl fmt::Display for SharerWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let owner = &self.owner;
        write!(f, "it mounts a volume of {owner}, ")?;
        match &self.cause {
            Cause::Undeclared(name) => write!(f, "but there is no such app with a volume '{name}'"),
            Cause::Importing => f.write_str("into which a snapshot is being imported"),
            Cause::Moving(to) => write!(f, "whose last changes are being copied to {to}"),
            Cause::DataMissing => write!(f, "which waits for its data (see `ekiden status {owner}`)"),
            Cause::NotLoaded => f.write_str("which must start first to load its snapshot"),
            Cause::SeveralVolumes => f.write_str("which has several; run it with one instance"),
            Cause::ClusterRestore => f.write_str("whose state is unknown since the cluster was restored"),
            Cause::Split { node, other } => write!(
                f,
                "which is on node {node}, and another volume on node {other}; unless they are being moved, run \
                 `ekiden volume move {owner} --to {other}`"
            ),
        }
    }
}
