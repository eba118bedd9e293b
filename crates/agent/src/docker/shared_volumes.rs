//! Prepares the volumes that an instance mounts from other apps.

use super::{Docker, Error, local_rejection};
use crate::dirs::{self, Dirs};
use model::protocol::{Assignment, SharedMount};

impl Docker {
    /// Fails if one of an instance's shared volumes is lost or incomplete.
    pub(super) async fn open_shared_volumes(&self, assignment: &Assignment) -> Result<(), Error> {
        self.for_shared_volumes(assignment, Dirs::open_shared_volume).await
    }

    /// Creates those of an instance's shared volumes that are new.
    pub(super) async fn make_shared_volumes(&self, assignment: &Assignment) -> Result<(), Error> {
        self.for_shared_volumes(assignment, Dirs::make_shared_volume).await
    }

    async fn for_shared_volumes(
        &self,
        assignment: &Assignment,
        work: fn(&Dirs, &SharedMount, &str) -> Result<(), dirs::Error>,
    ) -> Result<(), Error> {
        for (mount, name) in mounts(assignment) {
            let dirs = self.inner.place.dirs.clone();
            let done = self.inner.place.pool.run(move || work(&dirs, &mount, &name));
            done.await.unwrap_or(Ok(())).map_err(|error| local_rejection(error.to_string()))?;
        }
        Ok(())
    }
}

/// Returns the reservation and name of each shared volume.
fn mounts(assignment: &Assignment) -> Vec<(SharedMount, String)> {
    let volumes = assignment.spec.iter().flat_map(|spec| spec.shared_volumes());
    volumes.filter_map(|volume| Some((assignment.shared.get(&volume.app)?.clone(), volume.name.clone()))).collect()
}
