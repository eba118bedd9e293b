//! Injected bugs in the handling of persistent volumes.

use super::edits::edit;
use cluster::{App, Applied, Command, Entry, ImportOutcome, Rejected, Reservation, State, Step, VolumeRole};
use serde_json::json;

/// Applies an entry, and then makes a newer spare volume active in place of one that waits for its next instance.
pub(super) fn prefer_spare_volumes(state: &mut State, entry: Entry) -> Result<Applied, Rejected> {
    let result = state.apply(entry);
    let is_spare = |it: &Reservation| !it.pending_removal && matches!(it.role, VolumeRole::Spare { .. });
    let swap = state.reservations().filter(|it| it.is_active() && it.holder.is_none()).find_map(|free| {
        let spare = state.reservations().find(|it| it.app == free.app && it.id > free.id && is_spare(it))?;
        Some([(free.id, spare.role.clone()), (spare.id, VolumeRole::Active)])
    });
    if let Some(swap) = swap {
        *state = edit(state, |json| {
            for (id, role) in swap {
                json["reservations"][id.to_string()]["role"] = json!(role);
            }
        });
    }
    result
}

/// Applies the entry that finishes the removal of an app as if the retention time were zero.
pub(super) fn skip_retention(state: &mut State, entry: Entry) -> Result<Applied, Rejected> {
    let removes = |it: &Step| matches!(it, Step::Settle { app, .. } if state.app(app).is_some_and(|it| it.removing));
    if !matches!(&entry.command, Command::Execute { steps } if steps.iter().any(removes)) {
        return state.apply(entry);
    }
    let retention_ms = state.settings().volume_retention_ms;
    *state = edit(state, |json| json["settings"]["volume_retention_ms"] = 0.into());
    let result = state.apply(entry);
    *state = edit(state, |json| json["settings"]["volume_retention_ms"] = retention_ms.into());
    result
}

/// Applies an entry, and then destroys the old volumes of every import that has failed.
pub(super) fn drop_fallback_volumes(state: &mut State, entry: Entry) -> Result<Applied, Rejected> {
    let result = state.apply(entry);
    let failed = |app: &App| app.import.clone().filter(|it| matches!(it.outcome, Some(ImportOutcome::Failed(_))));
    let mut old: Vec<_> = state.apps().filter_map(|it| failed(it)).flat_map(|it| it.previous.clone()).collect();
    old.retain(|id| state.reservation(*id).is_some_and(|it| !it.pending_removal));
    if !old.is_empty() {
        *state = edit(state, |json| {
            for id in old {
                json["reservations"][id.to_string()]["doomed"] = true.into();
            }
        });
    }
    result
}

/// Applies an entry, and then drops the record of the volumes that apps wait for.
pub(super) fn forget_lost_volumes(state: &mut State, entry: Entry) -> Result<Applied, Rejected> {
    let result = state.apply(entry);
    let waiting: Vec<String> = state.apps().filter(|it| !it.missing.is_empty()).map(|it| it.id.to_string()).collect();
    if !waiting.is_empty() {
        *state = edit(state, |json| waiting.iter().for_each(|app| json["apps"][app]["missing"] = json!([])));
    }
    result
}

/// Applies an entry, and then makes the record of a move that has ended active again.
pub(super) fn keep_claims_of_moves(state: &mut State, entry: Entry) -> Result<Applied, Rejected> {
    let result = state.apply(entry);
    let ended = state
        .operations()
        .find(|record| record.kind == cluster::OperationKind::Move && !record.is_active())
        .map(|record| record.id);
    if let Some(id) = ended {
        *state = edit(state, |json| json["operations"][id.to_string()]["end"] = json!(null));
    }
    result
}
