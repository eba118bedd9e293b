//! The database has one writer and every acknowledged write. Only a successful import or a forced promotion replaces
//! its data, and after an import it has the backup's.

use super::{Check, SimEvent};
use crate::sim::machine::AppliedEntry;
use crate::sim::operations::disks::Timeline;
use crate::sim::operations::project::{DB, primary_volume};
use cluster::{Command, Import, ImportOutcome, VolumeChange};
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Writes {
    /// The timeline that the database must have.
    timeline: Option<Timeline>,
    silent_ms: u64,
}

impl Check for Writes {
    fn name(&self) -> &'static str {
        "writes"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        if matches!(fact, SimEvent::Quiescent { .. }) && self.silent_ms > 0 {
            return Err(format!("the database has accepted no write for {} ms", self.silent_ms));
        }
        let SimEvent::Data { state, taken, disks, .. } = *fact else { return Ok(()) };
        self.silent_ms = disks.silent_ms;
        if disks.servers.values().collect::<BTreeSet<_>>().len() < disks.servers.len() {
            return Err(format!("two instances run on one volume: {:?}", disks.servers));
        }
        if state.app(&DB).is_none_or(|app| app.running_import().is_some()) {
            return Ok(());
        }
        let volume = primary_volume(state).map(|volume| volume.id);
        let Some(contents) = volume.and_then(|volume| disks.contents(volume)) else {
            // A volume on which no instance has started may be dropped.
            self.timeline.take_if(|timeline| disks.acknowledged.get(timeline).is_none_or(Vec::is_empty));
            return self.timeline.map_or(Ok(()), |_| Err(format!("the database's volume {volume:?} has no data")));
        };
        let import = taken.and_then(ended_import).filter(|import| import.outcome == Some(ImportOutcome::Succeeded));
        if let Some(source) = import.and_then(|import| import.source.as_ref())
            && !contents.writes.starts_with(&disks.archives[&source.taken].writes)
        {
            return Err(format!("an import succeeded, but volume {volume:?} lacks the data of {source:?}"));
        }
        if import.is_some() || taken.is_some_and(forces_promotion) {
            self.timeline = None;
        }
        let mut acknowledged =
            disks.acknowledged.get(self.timeline.get_or_insert(contents.timeline)).into_iter().flatten();
        match acknowledged.find(|(position, id)| contents.writes.get(*position) != Some(id)) {
            Some((_, id)) => Err(format!("the database's volume {volume:?} lacks the acknowledged write {id}")),
            None => Ok(()),
        }
    }
}

/// Returns the database's import if this entry ended it.
pub(super) fn ended_import(taken: &AppliedEntry) -> Option<&Import> {
    taken.before.app(&DB)?.running_import()?;
    taken.after.app(&DB)?.import.as_deref().filter(|import| import.outcome.is_some())
}

/// Returns whether a user has accepted the loss of recent writes.
pub(super) const fn forces_promotion(taken: &AppliedEntry) -> bool {
    taken.result.is_ok()
        && matches!(
            taken.entry.command,
            Command::ChangeVolumes { change: VolumeChange::Switchover { force: true, .. } }
        )
}
