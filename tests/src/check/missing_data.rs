//! An app whose volume was lost with its node gets no empty one in its place, unless a user changes its data.

use super::{Check, SimEvent};
use cluster::{AppId, Command, Event, InstanceId, VolumeChange};
use std::collections::BTreeMap;

/// The format version from which the rule holds.
const LEVEL: u32 = 12;

/// The lost volumes that users have not replaced, each with its app.
#[derive(Default)]
pub(super) struct MissingData {
    lost: BTreeMap<InstanceId, AppId>,
}

impl Check for MissingData {
    fn name(&self) -> &'static str {
        "missing-data"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Ok(applied) = &taken.result else { return Ok(()) };
        let (before, after) = (&taken.before, &taken.after);
        match &taken.entry.command {
            Command::RemoveNode { node } if before.format_version() >= LEVEL => {
                let is_settled = |app: &AppId| before.live_app(app).is_some_and(|it| it.running_import().is_none());
                let used = before.reservations().filter(|it| it.node == *node && it.is_active() && !it.unused);
                self.lost.extend(used.filter(|it| is_settled(&it.app)).map(|it| (it.id, it.app.clone())));
            }
            Command::ChangeVolumes { change: VolumeChange::Import { app, .. } | VolumeChange::Restore { app, .. } } => {
                self.lost.retain(|_, owner| owner != app);
            }
            _ => {}
        }
        // A volume comes back when its node joins again.
        self.lost.retain(|volume, app| after.app(app).is_some() && after.reservation(*volume).is_none());
        for event in &applied.events {
            let Event::InstanceLaunched { instance } = event else { continue };
            let is_new = instance.reservation.is_some_and(|it| before.reservation(it).is_none());
            let Some(app) = after.app(&instance.app).filter(|_| is_new) else { continue };
            let n_lost = self.lost.values().filter(|it| **it == app.id).count();
            let most = app.versions.values().map(|it| it.spec.instances).max().unwrap_or(0) as usize;
            let n_active = after.active_volumes(app).count();
            if n_lost > 0 && (n_active == 1 || n_active + n_lost > most) {
                return Err(format!("{}: {} got an empty volume in place of a lost one", app.id, instance.id));
            }
        }
        Ok(())
    }
}
