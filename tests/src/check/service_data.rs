//! Once a database has been deployed successfully, it is never defined with another C library or an older template.

use super::{Check, SimEvent};
use cluster::{AppId, AppSpec, Event};
use std::collections::BTreeMap;

/// The last definition of each database that was deployed successfully.
#[derive(Default)]
pub(super) struct ServiceData {
    writers: BTreeMap<AppId, AppSpec>,
}

impl Check for ServiceData {
    fn name(&self) -> &'static str {
        "service-data"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Ok(applied) = &taken.result else { return Ok(()) };
        self.writers.retain(|id, _| taken.after.app(id).is_some());
        for event in &applied.events {
            match event {
                Event::DeploymentSettled { app, .. } => {
                    self.writers
                        .extend(taken.after.live_app(app).map(|app| (app.id.clone(), app.current.spec.clone())));
                }
                Event::AppPut { version, .. } => {
                    let (id, run) = (&version.spec.id, &version.spec.run);
                    let Some(writer) = self.writers.get(id) else { continue };
                    if writer.run.image.ends_with("-alpine") != run.image.ends_with("-alpine") {
                        return Err(format!("{id} got {} for the data of {}", run.image, writer.run.image));
                    }
                    if writer.run.cmd.is_some() && run.cmd.is_none() {
                        return Err(format!("{id} got an older template than the one that wrote its data"));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}
