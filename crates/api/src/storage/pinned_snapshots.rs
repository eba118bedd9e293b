//! Pins the snapshots that a preview's copies start from.

use super::data;
use crate::context::Api;
use crate::transport::error::Error;
use cluster::{App, AppSpec, DATA_LABEL, DataSnapshot, SnapshotName, State};
use model::protocol::DataQuery;

/// The name that a user gave for the snapshot to which [`DATA_LABEL`] was pinned.
const REQUESTED_LABEL: &str = "EKIDEN_DATA_REQUESTED";

/// Replaces each snapshot name with the snapshot that it selects now, so that a backup that finishes while the preview
/// starts does not give its apps data from different times. An existing copy keeps its snapshot, and is not restarted.
pub(crate) async fn pin_snapshots(api: &Api, state: &State, copies: &mut [AppSpec]) -> Result<(), Error> {
    let mut stores = None;
    for copy in copies {
        let labels = &mut copy.policy.labels;
        labels.remove(REQUESTED_LABEL);
        let Some(name) = snapshot_in(labels.get(DATA_LABEL)).filter(|name| name.taken.is_none()) else { continue };
        let before = state.live_app(&copy.id).map(|app| &app.current.spec.policy.labels);
        let given_before = before.and_then(|it| snapshot_in(it.get(REQUESTED_LABEL).or_else(|| it.get(DATA_LABEL))));
        let pinned = if given_before.as_ref() == Some(&name) {
            before.and_then(|it| snapshot_in(it.get(DATA_LABEL)))
        } else {
            if stores.is_none() {
                stores = Some(data::query_all_agents(api, &DataQuery::List).await);
            }
            // The agent reports a snapshot that is still missing when the instance starts.
            stores.as_ref().map(|it| data::select(&name, it)).transpose()?.flatten().map(DataSnapshot::id)
        };
        if let Some(pinned) = pinned.filter(|it| it.taken.is_some()) {
            labels.insert(REQUESTED_LABEL.to_owned(), name.to_string());
            labels.insert(DATA_LABEL.to_owned(), pinned.to_string());
        }
    }
    Ok(())
}

/// Returns the snapshot that a reset loads. For a pinned one, that is the newest of the name that the user gave.
pub(super) fn reset_snapshot(app: &App) -> Option<SnapshotName> {
    let (initial, labels) = (app.initial_snapshot()?, &app.current.spec.policy.labels);
    let is_pinned = snapshot_in(labels.get(DATA_LABEL)).as_ref() == Some(&initial);
    let requested = snapshot_in(labels.get(REQUESTED_LABEL)).filter(|it| is_pinned && it.name == initial.name);
    Some(requested.unwrap_or(initial))
}

fn snapshot_in(label: Option<&String>) -> Option<SnapshotName> {
    label?.parse().ok()
}
