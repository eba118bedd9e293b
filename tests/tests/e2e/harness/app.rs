//! App definitions for the tests.

use serde_json::{Value, json};
use std::path::Path;

/// Loads `deploy/demo/web.json`.
pub(crate) fn demo_app() -> Value {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/demo/web.json");
    serde_json::from_slice(&std::fs::read(file).expect("the demo's app")).expect("JSON")
}

/// Returns the demo app with this id and instance count.
pub(crate) fn web(id: &str, instances: u32) -> Value {
    let mut app = demo_app();
    app["id"] = json!(id);
    app["instances"] = json!(instances);
    app
}

/// Overrides fields of an app. A null removes the field.
pub(crate) fn with(mut app: Value, fields: Value) -> Value {
    let Value::Object(fields) = fields else { panic!("fields are an object") };
    for (name, value) in fields {
        app[name] = value;
    }
    app.as_object_mut().expect("an app").retain(|_, it| !it.is_null());
    app
}

pub(crate) fn with_image(mut app: Value, image: &str) -> Value {
    app["container"]["docker"]["image"] = json!(image);
    app
}
