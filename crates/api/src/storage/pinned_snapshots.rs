//! Pins the snapshots that a preview's copies start from.

use super::data;
use crate::context::Api;
use crate::transport::error::Error;
use cluster::{App, AppSpec, DataSnapshot, SnapshotName, State};
use std::collections::btree_map::{BTreeMap, Entry};

/// Replaces each snapshot name with the snapshot that it selects now, so that a backup that finishes while the preview
/// starts does not give its apps data from different times. An existing copy keeps its snapshot, and is not restarted.
pub(crate) async fn pin_snapshots(api: &Api, state: &State, copies: &mut [AppSpec]) -> Result<(), Error> {
    let mut stores = BTreeMap::new();
    for copy in copies {
        copy.policy.preview.requested_snapshot.clear();
        let name = copy.policy.settings.data_snapshot.get().filter(|name| name.taken.is_none());
        let Some(name) = name.cloned() else { continue };
        let before = state.live_app(&copy.id).map(|app| &app.current.spec.policy);
        let pinned_before = before.and_then(|policy| policy.settings.data_snapshot.get());
        let given_before = before.and_then(|policy| policy.preview.requested_snapshot.get()).or(pinned_before);
        let pinned = if given_before == Some(&name) {
            pinned_before.cloned()
        } else {
            let listed = match stores.entry(name.name.clone()) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(data::list_named(api, &name).await),
            };
            // The agent reports a snapshot that is still missing when the instance starts.
            data::select(&name, listed)?.map(DataSnapshot::id)
        };
        if let Some(pinned) = pinned.filter(|it| it.taken.is_some()) {
            copy.policy.preview.requested_snapshot = name.into();
            copy.policy.settings.data_snapshot = pinned.into();
        }
    }
    Ok(())
}

/// Returns the snapshot that a reset loads. For a pinned one, that is the newest of the name that the user gave.
pub(super) fn reset_snapshot(app: &App) -> Option<SnapshotName> {
    let initial = app.initial_snapshot()?;
    let policy = &app.current.spec.policy;
    let is_pinned = policy.settings.data_snapshot.get() == Some(&initial);
    let requested = policy.preview.requested_snapshot.get().filter(|it| is_pinned && it.name == initial.name);
    Some(requested.cloned().unwrap_or(initial))
}
