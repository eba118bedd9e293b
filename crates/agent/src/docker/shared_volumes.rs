//! Prepares the volumes that an instance mounts from other apps.

use super::{Docker, Error, local_rejection};
use model::protocol::{Assignment, SharedMount};

impl Docker {
    /// Creates those of an instance's shared volumes that are new, and fails if one is lost.
    pub(super) async fn make_shared_volumes(&self, assignment: &Assignment) -> Result<(), Error> {
        for (mount, name) in mounts(assignment) {
            let dirs = self.inner.place.dirs.clone();
            let made = self.inner.place.pool.run(move || dirs.make_shared_volume(mount, &name));
            made.await.unwrap_or(Ok(())).map_err(|error| local_rejection(error.to_string()))?;
        }
        Ok(())
    }
}

/// Returns the reservation and name of each shared volume.
fn mounts(assignment: &Assignment) -> Vec<(SharedMount, String)> {
    let volumes = assignment.spec.iter().flat_map(|spec| spec.shared_volumes());
    volumes.filter_map(|volume| Some((*assignment.shared.get(&volume.app)?, volume.name.clone()))).collect()
}
