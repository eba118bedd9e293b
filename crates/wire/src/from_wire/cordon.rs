//! Parses cordon and rebalance requests.

use super::Problems;
use super::lock::{lasts, line, without_void};
use super::read::Object;
use cluster::CordonTerms;
use serde_json::{Map, Value};

/// Parses the body of `PUT /v3/nodes/{node}/cordon`.
///
/// # Errors
/// Returns all validation errors.
pub fn cordon(body: &Map<String, Value>) -> Result<CordonTerms, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["drain", "reason", "for"]);
    let drains = object.boolean(&mut problems, "drain").unwrap_or_default();
    let reason = line(&mut problems, &object, "reason");
    let for_ms = lasts(&mut problems, &object);
    without_void(problems, CordonTerms { drains, reason, for_ms })
}

/// Parses the instance IDs in the body of `POST /v3/rebalance`.
///
/// # Errors
/// Returns all validation errors.
pub fn moving(body: &Map<String, Value>) -> Result<Vec<String>, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["instances"]);
    if object.get("instances").is_none() {
        problems.shape(&object.at("instances"), "error.path.missing");
    }
    let instances = object.texts(&mut problems, "instances").unwrap_or_default();
    without_void(problems, instances)
}
