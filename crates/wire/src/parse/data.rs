//! Parses data snapshot requests.

use super::Problems;
use super::lock::strict_result;
use super::read::Object;
use model::{AppId, PathId, SnapshotName};
use serde_json::{Map, Value};

/// The default and maximum number of snapshots retained per name.
const KEEP: u32 = 5;
const KEEP_MAX: u64 = 1_000;

/// A `POST /v3/data` request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataSnapshotRequest {
    /// The app to snapshot.
    pub app: AppId,
    /// The snapshot's name.
    pub name: PathId,
    /// The instance to snapshot, by instance or task ID.
    pub instance: Option<String>,
    /// The number of snapshots with this name to retain.
    pub keep: u32,
}

/// Parses the body of `POST /v3/data`.
///
/// # Errors
/// Returns all validation errors.
pub fn data(body: &Map<String, Value>) -> Result<DataSnapshotRequest, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["app", "name", "instance", "keep"]);
    let app = object.text(&mut problems, "app").unwrap_or_default();
    let app = AppId::parse(app).map_err(|error| problems.invalid("/app", error.to_string())).ok();
    let name = match object.text(&mut problems, "name").map(PathId::parse) {
        None => app.as_ref().map(PathId::from),
        Some(Ok(name)) if !name.is_root() => Some(name),
        Some(Ok(_)) => {
            problems.invalid("/name", "must be a name, such as /staging-db");
            None
        }
        Some(Err(error)) => {
            problems.invalid("/name", error.to_string());
            None
        }
    };
    let instance = object.text(&mut problems, "instance").map(str::to_owned);
    let keep = object.int(&mut problems, "keep", 1, KEEP_MAX).map_or(KEEP, |it| it as u32);
    match app.zip(name) {
        Some((app, name)) => strict_result(problems, DataSnapshotRequest { app, name, instance, keep }),
        None => Err(problems),
    }
}

/// Parses the body of `POST /v3/verifications`.
///
/// # Errors
/// Returns all validation errors.
pub fn verification(body: &Map<String, Value>) -> Result<SnapshotName, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["snapshot"]);
    match object.text(&mut problems, "snapshot").unwrap_or_default().parse::<SnapshotName>() {
        Ok(name) => strict_result(problems, name),
        Err(error) => {
            problems.invalid("/snapshot", error.to_string());
            Err(problems)
        }
    }
}
