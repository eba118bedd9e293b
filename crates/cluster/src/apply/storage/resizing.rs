//! Changes to the persistent volumes of an app that has data: they may be resized and added, and only a rollback
//! removes one. Its directory then stays with the others.

use crate::apply::Applier;
use crate::apply::targets::{Target, Targets};
use crate::command::Rejected;
use crate::state::State;
use crate::state::format_version::{VOLUME_MOVES, VOLUME_ROLLBACKS};
use model::{App, AppId, AppSpec, InstanceId, NodeId, PersistentVolume, Reservation};
use std::collections::BTreeMap;

impl Applier<'_> {
    /// Checks that no definition leaves data behind, even if its app is being deleted, and that larger volumes fit.
    pub(crate) fn check_persistent_volumes(&self, targets: &Targets) -> Result<(), Rejected> {
        let may_resize = self.state.supports(VOLUME_MOVES);
        let mut growth: BTreeMap<&NodeId, u64> = BTreeMap::new();
        for spec in targets.apps.iter().filter_map(Target::spec) {
            let Some(app) = self.state.apps.get(&spec.id).filter(|app| !app.reservations.is_empty()) else { continue };
            // A rollback may have removed the volumes and kept the data. They may be added back.
            let stored = app.volume_definition().filter(|_| spec.is_resident()).unwrap_or(&app.current.spec);
            if stored.persistent_volumes().eq(spec.persistent_volumes()) {
                continue;
            }
            if !may_resize {
                return Err(Rejected::Resident { app: spec.id.clone(), what: "they" });
            }
            let undoes_addition = targets.cause.is_rollback()
                && self.state.supports(VOLUME_ROLLBACKS)
                && !stored.is_service_with_data()
                && spec.persistent_volumes().all(|volume| declares(stored, volume));
            if !undoes_addition
                && let Some(dropped) = stored.persistent_volumes().find(|volume| !declares(spec, volume))
            {
                return Err(Rejected::DropsVolume { app: spec.id.clone(), volume: dropped.container_path.clone() });
            }
            for volume in self.state.volumes_with_disk(app) {
                let needed = growth.entry(&volume.node).or_default();
                *needed = needed.saturating_add(spec.volume_bytes().saturating_sub(volume.disk_bytes));
                self.check_growth(&spec.id, &volume.node, *needed)?;
            }
        }
        Ok(())
    }

    fn check_growth(&self, app: &AppId, node: &NodeId, needed: u64) -> Result<(), Rejected> {
        let free = self.node(node)?.free().disk_bytes;
        if needed <= free {
            return Ok(());
        }
        let (free, needed) = (free >> 20, needed >> 20);
        Err(Rejected::VolumeConflict(format!(
            "the volumes of {app} need {needed} MiB more on node {node}, which has {free} MiB of unreserved disk; \
             choose a smaller size, or run `ekiden volume move {app} --to NODE` first"
        )))
    }

    /// Makes each of the app's volumes reserve the size that its definition has now.
    pub(crate) fn resize_volumes(&mut self, id: &AppId) {
        let Some(app) = self.state.apps.get(id).filter(|_| self.state.supports(VOLUME_MOVES)) else { return };
        let Some(bytes) = app.volume_definition().map(AppSpec::volume_bytes) else { return };
        let resized = self.state.volumes_with_disk(app).filter(|volume| volume.disk_bytes != bytes);
        for volume in resized.map(|volume| volume.id).collect::<Vec<InstanceId>>() {
            self.reserve_disk(volume, bytes);
            // The event makes apps that wait for disk space try again.
            self.put_volume(Reservation::clone(&self.state.reservations[&volume]));
        }
    }
}

impl State {
    /// Returns the volumes that reserve disk space for an app. One that an import loads shares that of the old one.
    fn volumes_with_disk<'a>(&'a self, app: &'a App) -> impl Iterator<Item = &'a Reservation> {
        let copy = app.running_move().and_then(|current| self.reservations.get(&current.target));
        let is_loading = |volume: &Reservation| app.running_import().is_some_and(|import| import.loads(volume.id));
        self.volumes_of(app).chain(copy).map(AsRef::as_ref).filter(move |volume| !is_loading(volume))
    }
}

fn declares(spec: &AppSpec, volume: &PersistentVolume) -> bool {
    spec.persistent_volumes().any(|own| own.container_path == volume.container_path && own.mode == volume.mode)
}
