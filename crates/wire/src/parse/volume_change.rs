//! Requests to restore and move volumes, and to import snapshots.

use super::Problems;
use super::lock::strict_result;
use super::read::Object;
use model::{AppId, ImportOptions, InstanceId, NodeId, PathId, SnapshotName, Timestamp};
use serde_json::{Map, Value};

/// The body of `POST /v3/volumes/restore`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreRequest {
    /// The volumes to restore; at least one.
    pub volumes: Vec<InstanceId>,
    /// The app that gets them, if the request names one.
    pub app: Option<AppId>,
    /// The volumes to replace.
    pub replace: Vec<InstanceId>,
    /// Replace them even if their instances may still be running.
    pub force: bool,
}

/// The body of `POST /v3/imports/{id}`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ImportRequest {
    /// Load this snapshot.
    Snapshot(SnapshotName),
    /// Restore a continuous backup to a time, or else to its end. The default source is the app itself.
    Moment { source: Option<PathId>, at: Option<Timestamp> },
    /// Load the app's initial snapshot.
    Reset,
    /// Load nothing.
    Empty,
}

/// Parses the body of `POST /v3/volumes/restore`.
///
/// # Errors
/// Returns every problem in the body.
pub fn volume_restore(body: &Map<String, Value>) -> Result<RestoreRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["volumes", "app", "replace", "force"]);
    let (volumes, replace) = (ids(&mut problems, &object, "volumes"), ids(&mut problems, &object, "replace"));
    if volumes.is_empty() {
        problems.invalid("/volumes", "must list at least one volume id");
    }
    let app = object.text(&mut problems, "app").map(AppId::parse);
    let app = app.and_then(|it| it.map_err(|error| problems.invalid("/app", error.to_string())).ok());
    let force = object.boolean(&mut problems, "force") == Some(true);
    strict_result(problems, RestoreRequest { volumes, app, replace, force })
}

/// The body of `POST /v3/moves`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MoveRequest {
    pub volume: InstanceId,
    /// The new node, if the request names one.
    pub to: Option<NodeId>,
}

/// Parses the body of `POST /v3/moves`.
///
/// # Errors
/// Returns every problem in the body.
pub fn volume_move(body: &Map<String, Value>) -> Result<MoveRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["volume", "to"]);
    let to = object.text(&mut problems, "to").map(NodeId::new);
    let Some(volume) = object.text(&mut problems, "volume").and_then(|text| text.parse().ok()) else {
        problems.invalid("/volume", "must be a volume id, as `GET /v3/volumes` lists them");
        return Err(problems);
    };
    strict_result(problems, MoveRequest { volume, to })
}

/// Parses the body of `POST /v3/switchovers/{id}`.
///
/// # Errors
/// Returns every problem found, including unknown fields.
pub fn switchover(body: &Map<String, Value>) -> Result<crate::v3::SwitchoverRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["to", "force"]);
    let to = object.text(&mut problems, "to").map(str::to_owned);
    let force = object.boolean(&mut problems, "force").unwrap_or_default();
    if force && to.is_none() {
        problems.invalid("/to", "must name a node if `force` is set");
    }
    strict_result(problems, crate::v3::SwitchoverRequest { to, force })
}

fn ids(problems: &mut Problems, object: &Object<'_>, name: &str) -> Vec<InstanceId> {
    let texts = object.texts(problems, name).unwrap_or_default();
    let ids: Vec<InstanceId> = texts.iter().filter_map(|it| it.parse().ok()).collect();
    if ids.len() < texts.len() {
        problems.invalid(&object.at(name), "must contain only volume ids, as `GET /v3/volumes` lists them");
    }
    ids
}

/// Parses the body of `POST /v3/imports/{id}`.
///
/// # Errors
/// Returns every problem in the body.
pub fn import(body: &Map<String, Value>) -> Result<(ImportRequest, ImportOptions), Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["snapshot", "at", "reset", "empty", "volume", "force"]);
    let volume = object.text(&mut problems, "volume").map(str::parse::<InstanceId>);
    if matches!(volume, Some(Err(_))) {
        problems.invalid("/volume", "must be a volume id, as `GET /v3/volumes` lists them");
    }
    let force = object.boolean(&mut problems, "force") == Some(true);
    let options = ImportOptions { volume: volume.and_then(Result::ok), force };
    let snapshot = object.text(&mut problems, "snapshot").map(str::parse::<SnapshotName>);
    let (reset, empty) = (object.boolean(&mut problems, "reset"), object.boolean(&mut problems, "empty"));
    if let Some(at) = object.text(&mut problems, "at") {
        let source = snapshot.transpose().ok().filter(|name| name.as_ref().is_none_or(|name| name.taken.is_none()));
        let at = if at == "latest" { Some(None) } else { Timestamp::parse_with_offset(at).map(Some) };
        match (at, source) {
            _ if reset == Some(true) || empty == Some(true) => problems.invalid("/at", "excludes 'reset' and 'empty'"),
            (Some(at), Some(source)) => {
                let source = source.map(|source| source.name);
                return strict_result(problems, (ImportRequest::Moment { source, at }, options));
            }
            (None, _) => problems.invalid("/at", "must be a time with its UTC offset, such as 2026-12-24T13:05:00Z"),
            (_, None) => {
                problems.invalid("/snapshot", "must be a name without a time if 'at' is set, such as /shop/db");
            }
        }
        return Err(problems);
    }
    match (snapshot, reset == Some(true), empty == Some(true)) {
        (Some(Ok(name)), false, false) => return strict_result(problems, (ImportRequest::Snapshot(name), options)),
        (None, true, false) => return strict_result(problems, (ImportRequest::Reset, options)),
        (None, false, true) => return strict_result(problems, (ImportRequest::Empty, options)),
        (Some(Err(error)), ..) => problems.invalid("/snapshot", error.to_string()),
        _ => problems.invalid("/snapshot", "set exactly one of 'snapshot', 'reset' and 'empty'"),
    }
    Err(problems)
}
