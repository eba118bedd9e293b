//! Parses cordon and rebalance requests.

use super::Problems;
use super::lock::{single_line, strict_result, ttl_ms};
use super::read::Object;
use model::CordonOptions;
use serde_json::{Map, Value};

/// Parses the body of `PUT /v3/nodes/{node}/cordon`.
///
/// # Errors
/// Returns all validation errors.
pub fn cordon(body: &Map<String, Value>) -> Result<CordonOptions, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["drain", "reason", "for"]);
    let drains = object.boolean(&mut problems, "drain").unwrap_or_default();
    let reason = single_line(&mut problems, &object, "reason");
    let for_ms = ttl_ms(&mut problems, &object);
    strict_result(problems, CordonOptions { drains, reason, for_ms })
}

/// Parses the instance IDs in the body of `POST /v3/rebalance`.
///
/// # Errors
/// Returns all validation errors.
pub fn rebalance_instances(body: &Map<String, Value>) -> Result<Vec<String>, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    object.check_known(&mut problems, &["instances"]);
    if object.get("instances").is_none() {
        problems.wrong_type(&object.at("instances"), "error.path.missing");
    }
    let instances = object.texts(&mut problems, "instances").unwrap_or_default();
    strict_result(problems, instances)
}
