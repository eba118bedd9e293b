//! A backup that is listed as complete is a consistent copy of data that the database had, with every write that was
//! acknowledged before it began.

use super::{Check, SimEvent};
use crate::sim::operations::disks::Timeline;
use crate::sim::operations::project::{DB, primary_volume};
use cluster::Timestamp;
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Backups {
    /// The timelines that the database has had. That of an unfinished import may still be discarded.
    timelines: BTreeSet<Timeline>,
    checked: BTreeSet<Timestamp>,
}

impl Check for Backups {
    fn name(&self) -> &'static str {
        "backups"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Data { state, disks, store, .. } = *fact else { return Ok(()) };
        if state.app(&DB).is_some_and(|app| app.running_import().is_none()) {
            self.timelines.extend(primary_volume(state).and_then(|volume| Some(disks.contents(volume.id)?.timeline)));
        }
        for (at, backup) in store.backups.iter().filter(|(at, backup)| backup.was_offered && self.checked.insert(**at))
        {
            let copy = &disks.archives[at];
            let mut earlier = disks.acknowledged.get(&copy.timeline).into_iter().flatten().take(backup.n_acknowledged);
            if backup.is_torn {
                return Err(format!("backup {at:?} is listed, although its volume changed while it was read"));
            }
            if !self.timelines.contains(&copy.timeline) {
                return Err(format!("backup {at:?} has data that never was the database's"));
            }
            if let Some((_, id)) = earlier.find(|(position, id)| copy.writes.get(*position) != Some(id)) {
                return Err(format!("backup {at:?} lacks the earlier write {id}"));
            }
        }
        Ok(())
    }
}
