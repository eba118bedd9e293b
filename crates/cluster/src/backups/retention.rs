//! Decides which scheduled backups to remove.

use super::{Observation, is_backup_of, sources, unchanged_since};
use crate::state::State;
use model::protocol::DataState;
use model::{App, BackupPolicy, DataSnapshot, NodeId, SnapshotName, Timestamp};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Returns the backups of an app that newer ones have replaced, each with a node that stores it.
///
/// Manual snapshots, those of other clusters, those in use and the last verified backup always stay.
pub fn expired(state: &State, app: &App, seen: &Observation, now: Timestamp) -> Vec<(NodeId, SnapshotName)> {
    let Some(policy) = BackupPolicy::of(&app.current.spec.policy.settings) else { return Vec::new() };
    let own = || seen.copies().filter(|it| it.1.origin.scheduled && is_backup_of(state, app, it.1, now));
    // A backup whose key a node lacks is not damaged.
    let is_inaccessible = |snapshot: &DataSnapshot| snapshot.restic().is_some_and(|stored| stored.is_inaccessible);
    let intact = own().filter(|it| *it.2 == DataState::Kept || is_inaccessible(it.1));
    let mut intact: Vec<&DataSnapshot> = intact.map(|it| it.1).collect();
    intact.sort_by_key(|it| Reverse(it.taken));
    intact.dedup_by_key(|it| it.taken);
    // A changed policy removes nothing until a backup has succeeded under it.
    let since =
        unchanged_since(app, |settings| (&settings.backup_schedule, &settings.backup_zone, &settings.backup_keep));
    let Some(newest) = intact.first().map(|it| it.taken).filter(|it| *it >= since) else {
        return Vec::new();
    };
    if seen.stores.values().any(|it| it.error.is_some()) {
        return Vec::new();
    }
    let mut kept = kept(state, app, &intact, policy.keep as usize);
    let verified = kept_for_verification(&own().map(|it| it.1).collect::<Vec<_>>(), &kept);
    kept.extend(verified);
    let old = own().filter(|it| it.1.taken < newest && *it.2 != DataState::Making && !kept.contains(&it.1.taken));
    let mut old: Vec<_> = old.map(|it| (it.0.clone(), it.1.id())).collect();
    if !old.is_empty() {
        let used = in_use(state, app, &intact);
        old.retain(|it| it.1.taken.is_some_and(|it| !used.contains(&it)));
    }
    old
}

/// Returns the times of the backups that stay. `intact` is sorted from the newest to the oldest.
fn kept(state: &State, app: &App, intact: &[&DataSnapshot], keep: usize) -> BTreeSet<Timestamp> {
    let current: BTreeSet<_> = sources(state, app).iter().map(|it| it.volume).collect();
    let mut kept: Vec<&&DataSnapshot> = intact.iter().take(if current.len() > 1 { 0 } else { keep }).collect();
    for volume in &current {
        kept.extend(intact.iter().filter(|it| it.origin.volume == *volume).take(keep));
    }
    // After a volume is lost or wiped, backups of its empty replacement must not push out the last one with the data.
    let mut visited = current;
    kept.extend(intact.iter().filter(|it| visited.insert(it.origin.volume)).take(keep));
    kept.into_iter().map(|it| it.taken).collect()
}

/// Returns the times of the backups that stay because of a verification, in addition to `kept`.
fn kept_for_verification(copies: &[&DataSnapshot], kept: &BTreeSet<Timestamp>) -> Vec<Timestamp> {
    let newest = |is_wanted: &dyn Fn(&DataSnapshot) -> bool| {
        copies.iter().filter(|snapshot| is_wanted(snapshot)).map(|snapshot| snapshot.taken).max()
    };
    // The verified backup of an empty replacement must not push out that of the volume with the data.
    let volumes: BTreeSet<_> = copies.iter().filter(|it| kept.contains(&it.taken)).map(|it| it.origin.volume).collect();
    let of_volumes = volumes.iter().map(|volume| newest(&|it| it.is_verified() && it.origin.volume == *volume));
    // A failed verification is recorded with its backup, and is reported until a later one succeeds.
    let others = [
        newest(&DataSnapshot::is_verified),
        newest(&|it| it.verification.is_some()),
        newest(&DataSnapshot::is_being_verified),
    ];
    of_volumes.chain(others).flatten().collect()
}

/// Returns the times of `owner`'s snapshots that an app may be loading or is set to load.
fn in_use(state: &State, owner: &App, intact: &[&DataSnapshot]) -> BTreeSet<Timestamp> {
    let is_owners = |it: &SnapshotName| it.name.as_str() == owner.id.as_str();
    let mut used = BTreeSet::new();
    for app in state.apps() {
        let initial = app.current.spec.policy.settings.data_snapshot.get().cloned();
        if initial.as_ref().is_some_and(|it| is_owners(it) && it.taken.is_none()) {
            for instance in state.instances_of(app).filter(|it| !it.is_running() && !it.has_ended()) {
                // It loads whichever was the newest at some time since its launch. The last one that began before the
                // launch may have been unfinished then.
                let later = intact.iter().take_while(|it| it.taken > instance.launched_at).count();
                used.extend(intact.iter().take(later + 2).map(|it| it.taken));
            }
        }
        let imported = app.running_import().and_then(|it| Some(it.source.as_ref()?.snapshot()));
        let queued = state.queued_import(&app.id).and_then(|queued| match &queued.work {
            model::operation::Work::QueuedImport { source: Some(source), .. } => Some(source.snapshot()),
            _ => None,
        });
        let names = [initial, imported, queued, app.initial_snapshot()].into_iter().flatten();
        used.extend(names.filter(is_owners).filter_map(|it| it.taken));
    }
    used
}
