//! Queries about persistent volumes: which ones an app uses, and what an importing instance loads.

use crate::state::State;
use crate::state::format_version::VOLUMES;
use model::protocol::ReplicaStart;
use model::{App, AppId, AppSpec, Instance, InstanceId, NodeId, PathId, Reservation, VolumeMove, VolumeRole};
use std::sync::Arc;

impl State {
    /// The volumes that belong to an app, oldest first.
    pub fn volumes_of<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a Arc<Reservation>> {
        app.reservations.iter().filter_map(|it| self.reservations.get(it))
    }

    /// The volumes of an app's desired instances, oldest first.
    pub fn active_volumes<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a Arc<Reservation>> {
        self.volumes_of(app).filter(|it| it.is_active())
    }

    /// The latest move of a volume that an app has or had. They move one at a time.
    pub fn latest_move(&self, app: &AppId) -> Option<&VolumeMove> {
        self.retained_moves.get(app).or_else(|| self.apps.get(app)?.volume_move.as_ref()).map(AsRef::as_ref)
    }

    /// The running move of a volume that an app has or had.
    pub fn running_move(&self, app: &AppId) -> Option<&VolumeMove> {
        self.latest_move(app).filter(|latest| latest.is_running())
    }

    pub fn running_retained_move(&self, app: &AppId) -> Option<&VolumeMove> {
        self.retained_moves.get(app).map(AsRef::as_ref).filter(|latest| latest.is_running())
    }

    pub fn running_moves(&self) -> impl Iterator<Item = (&AppId, &VolumeMove)> {
        let own = self.apps().filter_map(|app| Some((&app.id, app.running_move()?)));
        own.chain(self.retained_moves.keys().filter_map(|app| Some((app, self.running_retained_move(app)?))))
    }

    /// The nodes that have a replica of a replicated service, or are receiving one. None for other apps.
    pub(crate) fn replica_nodes<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a NodeId> {
        let incoming = app.running_move().and_then(|current| self.reservations.get(&current.target));
        self.active_volumes(app).chain(incoming).filter(|_| app.is_replicated()).map(|volume| &volume.node)
    }

    /// How an instance starts, if it is a replica.
    pub(crate) fn replica_start(&self, instance: &Instance) -> Option<ReplicaStart> {
        let app = self.apps.get(&instance.app)?;
        app.replica_command(instance)?;
        let is_new =
            app.replication.as_ref().is_some_and(|roles| roles.is_new && Some(roles.primary) == instance.reservation);
        Some(if is_new { ReplicaStart::New } else { ReplicaStart::Member })
    }

    /// The [`Reservation::data_id`] of a volume, or its own ID if it is not on record.
    pub fn data_id(&self, volume: InstanceId) -> InstanceId {
        self.reservations.get(&volume).map_or(volume, |known| known.data_id())
    }

    /// Whether the app or a sharer runs an instance on this volume, or is about to launch one.
    pub fn is_volume_needed(&self, volume: &Reservation) -> bool {
        let has_instances =
            |app: &Arc<App>| app.desired_count() > 0 && app.target_version().unwrap_or(&app.current).spec.is_resident();
        let Some(app) = self.live_app(&volume.app).filter(|_| volume.is_active()) else { return false };
        has_instances(app)
            || self.volume_user(volume).is_some()
            || self.sharers_of(&app.id).any(|sharer| sharer.desired_count() > 0)
            || self.sharing_instances(volume).any(|instance| instance.is_desired())
    }

    /// The instance that holds a volume, unless it has ended or is stopping.
    pub fn volume_user(&self, volume: &Reservation) -> Option<&Arc<Instance>> {
        self.instances.get(&volume.holder?).filter(|it| it.is_desired())
    }

    /// The definition that has a volume's paths and sizes.
    pub fn volume_definition<'a>(&'a self, volume: &'a Reservation) -> Option<&'a AppSpec> {
        match &volume.role {
            VolumeRole::Retained(retention) => Some(&retention.definition),
            _ => self.apps.get(&volume.app)?.volume_definition(),
        }
    }

    /// How long volumes are retained, in milliseconds. It is 0 until every server supports retention.
    pub fn volume_retention_ms(&self) -> u64 {
        if self.supports(VOLUMES) { self.settings.volume_retention_ms } else { 0 }
    }

    /// Puts the running import's snapshot into the definition that the agent receives, if the import loads this
    /// instance's volume. Agents need no other knowledge of imports. In a preview, also marks data to anonymize.
    pub(crate) fn with_initial_data(&self, instance: &Instance, mut spec: Arc<AppSpec>) -> Arc<AppSpec> {
        let import = instance.reservation.and_then(|volume| {
            let import = self.apps.get(&instance.app)?.running_import()?;
            import.loads(volume).then_some(import)
        });
        if let Some(import) = import {
            let snapshot = import.source.as_ref().map(|source| source.snapshot().clone());
            Arc::make_mut(&mut spec).policy.settings.data_snapshot = snapshot.into();
        }
        // A standby gets its data from the primary.
        if spec.policy.settings.data_snapshot.is_set()
            && instance.reservation.and_then(|id| self.reservations.get(&id)).is_some_and(|volume| volume.is_standby)
        {
            Arc::make_mut(&mut spec).policy.settings.data_snapshot.clear();
        }
        let settings = &spec.policy.settings;
        let is_preview = || self.environment_of(&PathId::from(&instance.app)).is_some_and(|it| it.base.is_some());
        if settings.data_snapshot.is_set() && settings.data_anonymize.is_set() && is_preview() {
            Arc::make_mut(&mut spec).policy.settings.mark_snapshot_raw();
        }
        spec
    }
}
