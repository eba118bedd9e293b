//! Indexes apps by service name, to detect name conflicts without scanning all apps.

use imbl::{OrdMap, OrdSet};
use model::catalog::service_names;
use model::{App, AppId, AppSpec};

/// App IDs by service name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Services(OrdMap<String, OrdSet<AppId>>);

impl Services {
    /// Builds the index for `apps`.
    pub(crate) fn of<'a>(apps: impl Iterator<Item = &'a App>) -> Self {
        let mut services = Self::default();
        apps.for_each(|it| services.replace(None, it.desired()));
        services
    }

    /// Updates the index for an added, changed or removed app.
    pub(crate) fn replace(&mut self, before: Option<&AppSpec>, after: Option<&AppSpec>) {
        for (app, name) in before.into_iter().flat_map(names) {
            if let Some(apps) = self.0.get_mut(&name) {
                apps.remove(app);
                if apps.is_empty() {
                    self.0.remove(&name);
                }
            }
        }
        for (app, name) in after.into_iter().flat_map(names) {
            self.0.entry(name).or_default().insert(app.clone());
        }
    }

    /// Returns the apps that register this service name.
    pub(crate) fn holders(&self, service: &str) -> impl Iterator<Item = &AppId> {
        self.0.get(service).into_iter().flatten()
    }
}

fn names(spec: &AppSpec) -> impl Iterator<Item = (&AppId, String)> {
    service_names(spec).into_iter().map(|name| (&spec.id, name))
}
