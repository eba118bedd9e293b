//! Checks and pins the data of a preview's copies, with what the state machine cannot see: secrets and snapshots.

use crate::context::Api;
use crate::storage::data;
use crate::transport::error::Error;
use cluster::copies::fixed_addresses::{self, has_data};
use cluster::{App, AppSpec, DATA_LABEL, DataSnapshot, PathId, Rejected, SnapshotName, State};
use model::protocol::DataQuery;

/// The name that a user gave for the snapshot to which [`DATA_LABEL`] was pinned.
const REQUESTED_LABEL: &str = "EKIDEN_DATA_REQUESTED";

/// Replaces each snapshot name with the snapshot that it selects now, so that a backup that finishes while the preview
/// starts does not give its apps data from different times. An existing copy keeps its snapshot, and is not restarted.
pub(super) async fn pin_snapshots(api: &Api, state: &State, copies: &mut [AppSpec]) -> Result<(), Error> {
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
pub(crate) fn reset_snapshot(app: &App) -> Option<SnapshotName> {
    let (initial, labels) = (app.initial_snapshot()?, &app.current.spec.policy.labels);
    let is_pinned = snapshot_in(labels.get(DATA_LABEL)).as_ref() == Some(&initial);
    let requested = snapshot_in(labels.get(REQUESTED_LABEL)).filter(|it| is_pinned && it.name == initial.name);
    Some(requested.unwrap_or(initial))
}

fn snapshot_in(label: Option<&String>) -> Option<SnapshotName> {
    label?.parse().ok()
}

/// Rejects a preview in which a secret has a fixed address of data that the preview has its own copy of.
pub(super) fn check_secrets(
    api: &Api,
    state: &State,
    base: &PathId,
    path: &PathId,
    copies: &[AppSpec],
) -> Result<(), Error> {
    let stored = state.apps_in(path).filter(|app| !app.removing && copies.iter().all(|copy| copy.id != app.id));
    let apps: Vec<&AppSpec> = copies.iter().chain(stored.map(|app| &app.current.spec)).collect();
    let original_of = |copy: &AppSpec| {
        let id = PathId::parse(&format!("{base}/{}", copy.id.as_str().strip_prefix(path.as_str())?)).ok()?;
        state.live_app(&id.as_app()).map(|app| &app.current.spec)
    };
    let copied = apps.iter().filter_map(|copy| original_of(copy)).filter(|original| has_data(original));
    let removed = state.environment(path).into_iter().flat_map(|environment| state.copied_data(environment));
    let originals: Vec<&AppSpec> = copied.chain(removed).collect();
    for app in apps.iter().filter(|_| !originals.is_empty()) {
        let own = original_of(app).map(|original| &original.id);
        let others: Vec<&AppSpec> = originals.iter().copied().filter(|original| Some(&original.id) != own).collect();
        let examine = |value: &str| fixed_addresses::find(state, app, &[value], &others);
        for secret in app.run.secrets.values().filter_map(|path| state.secret(path)) {
            let newest = secret.at(secret.newest()).map(|(_, value)| &value.sealed);
            if let Some(problem) = newest.and_then(|sealed| api.control.examine_secret(&secret.path, sealed, &examine))
            {
                let why = format!("cannot run '{}': its secret '{}' {problem}", app.id, secret.path);
                return Err(Rejected::InvalidEnvironment { path: path.clone(), why }.into());
            }
        }
    }
    Ok(())
}
