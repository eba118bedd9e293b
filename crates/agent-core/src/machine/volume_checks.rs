//! Reports a volume that is deleted while its instance runs. The container is left alone, because its memory and open
//! files may be the last copy of the data.

use super::Agent;
use model::InstanceId;

/// The persistent volumes of a running instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MountedVolumes {
    pub instance: InstanceId,
    /// The reservation that holds them.
    pub reservation: InstanceId,
    /// Their paths in the container.
    pub container_paths: Vec<String>,
}

impl Agent {
    /// Returns the volumes whose directories must exist. The owner checks them periodically, and passes each result as
    /// [`crate::Input::VolumesChecked`].
    pub fn mounted_volumes(&self) -> Vec<MountedVolumes> {
        let running = self.instances.values().filter(|known| known.is_running() && known.busy.is_none());
        let mounted = running.filter_map(|known| {
            let (reservation, spec) = known.assignment.reservation.zip(known.assignment.spec.as_ref())?;
            let container_paths = spec.persistent_volumes().map(|volume| volume.container_path.clone()).collect();
            Some(MountedVolumes { instance: known.id(), reservation, container_paths })
        });
        mounted.collect()
    }

    pub(super) fn on_volumes_checked(&mut self, instance: InstanceId, is_missing: bool) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        if known.volume_missing != is_missing {
            known.volume_missing = is_missing;
            self.reporter.changed(instance);
        }
    }
}
