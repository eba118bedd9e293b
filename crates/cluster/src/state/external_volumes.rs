//! An index from exclusive external volumes to the apps that use them.

use imbl::{OrdMap, OrdSet};
use model::{App, AppId, AppSpec, Volume};

/// The apps that use each non-shared external volume, by volume name.
#[derive(Clone, Debug, Default)]
pub(crate) struct ExternalVolumeIndex(OrdMap<String, OrdSet<AppId>>);

impl ExternalVolumeIndex {
    /// Builds the index from apps.
    pub(crate) fn of<'a>(apps: impl Iterator<Item = &'a App>) -> Self {
        let mut external = Self::default();
        apps.for_each(|it| external.replace(None, it.desired()));
        external
    }

    /// Updates the index for an added, changed or removed app.
    pub(crate) fn replace(&mut self, before: Option<&AppSpec>, after: Option<&AppSpec>) {
        for (app, volume) in before.into_iter().flat_map(volume_claims) {
            if let Some(holders) = self.0.get_mut(volume) {
                holders.remove(app);
                if holders.is_empty() {
                    self.0.remove(volume);
                }
            }
        }
        for (app, volume) in after.into_iter().flat_map(volume_claims) {
            self.0.entry(volume.to_owned()).or_default().insert(app.clone());
        }
    }

    /// Returns the apps that use this volume.
    pub(crate) fn holders(&self, volume: &str) -> impl Iterator<Item = &AppId> {
        self.0.get(volume).into_iter().flatten()
    }
}

/// Returns the names of a definition's non-shared external volumes.
pub(crate) fn exclusive(spec: &AppSpec) -> impl Iterator<Item = &str> {
    spec.run.volumes.iter().filter_map(|it| match it {
        Volume::External(it) if !it.shared => Some(it.name.as_str()),
        _ => None,
    })
}

fn volume_claims(spec: &AppSpec) -> impl Iterator<Item = (&AppId, &str)> {
    exclusive(spec).map(|volume| (&spec.id, volume))
}
