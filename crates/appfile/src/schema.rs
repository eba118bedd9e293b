//! The JSON Schema of app files, for completion and validation in editors.

use super::aliases::ALIASES;
use super::names::{self, Key, Table};
use super::settings;
use serde_json::{Map, Value, json};
use wire::definition;

/// Draft 7 has the best support in editors' YAML plugins.
const DRAFT: &str = "http://json-schema.org/draft-07/schema#";

/// Returns the schema of an app file.
pub fn schema() -> Value {
    let app = app();
    let apps = json!({ "type": "object", "additionalProperties": { "$ref": "#/definitions/app" } });
    let mut file = object(names::FILE, &|name| match name {
        "version" => json!({ "enum": [1, 2] }),
        "project" => text(),
        "defaults" => json!({ "$ref": "#/definitions/app" }),
        "apps" => apps.clone(),
        _ => json!({ "type": "object", "additionalProperties": { "$ref": "#/definitions/environment" } }),
    });
    let mut environment = file.clone();
    if let Some(fields) = environment["properties"].as_object_mut() {
        fields.remove("environments");
        fields.remove("version");
    }
    file["$schema"] = DRAFT.into();
    file["title"] = "Ekiden app file".into();
    file["definitions"] = json!({ "app": app, "environment": environment });
    file
}

/// Returns the schema of an app: Marathon's fields and the short forms.
fn app() -> Value {
    let mut app = object(names::APP, &short);
    let marathon = definition::schema();
    let own = app["properties"].as_object().cloned().unwrap_or_default();
    let mut fields = marathon["properties"].as_object().cloned().unwrap_or_default();
    let scalar = json!({ "type": ["string", "number", "boolean", "null"] });
    for (name, field) in &mut fields {
        match name.as_str() {
            "mem" | "disk" => field["type"] = json!(["number", "string"]),
            "labels" => field["additionalProperties"] = scalar.clone(),
            "env" => {
                let secret = json!({ "type": "object", "properties": { "secret": text() }, "required": ["secret"] });
                field["additionalProperties"] = either(&[scalar.clone(), secret]);
            }
            _ => {}
        }
    }
    fields.extend(own);
    app["properties"] = Value::Object(fields);
    app
}

fn short(name: &str) -> Value {
    let health = || {
        either(&[
            text(),
            object(names::HEALTH, &|it| match it {
                "maxFailures" => number(),
                "command" => either(&[text(), json!({ "type": "array", "items": text_or_number() })]),
                "tcp" => json!({ "type": ["string", "number", "boolean"] }),
                "port" | "interval" | "timeout" | "grace" | "delay" => text_or_number(),
                _ => text(),
            }),
        ])
    };
    match name {
        "image" | "network" => text(),
        "build" => {
            let build = object(names::BUILD, &|it| match it {
                "args" | "secrets" => json!({ "type": "object" }),
                _ => text(),
            });
            either(&[text(), build, json!({ "type": "null" })])
        }
        "use" => json!({ "type": ["object", "null"], "additionalProperties": service() }),
        "run" | "release" => either(&[text(), json!({ "type": "array", "items": text_or_number() })]),
        "ports" => {
            let port = object(names::PORT, &|it| match it {
                "labels" => json!({ "type": "object" }),
                "host" => either(&[number(), json!({ "const": false })]),
                "protocol" => json!({ "enum": ["tcp", "udp", "udp,tcp"] }),
                _ => number(),
            });
            let named = json!({ "type": "object", "additionalProperties": either(&[text_or_number(), port]) });
            either(&[named, json!({ "type": "array", "items": number() })])
        }
        "ingress" => either(&[route(), json!({ "type": "array", "items": route() }), json!({ "type": "null" })]),
        "autoscale" => either(&[declared(names::AUTOSCALE), json!({ "type": "null" })]),
        "health" => either(&[health(), json!({ "type": "array", "items": health() })]),
        "volumes" => {
            let volume = object(names::VOLUME, &|it| match it {
                "readOnly" | "seed" => json!({ "type": "boolean" }),
                "size" => text_or_number(),
                _ => text(),
            });
            json!({ "type": "object", "additionalProperties": volume })
        }
        "files" => {
            let file = object(names::MOUNTED_FILE, &|it| match it {
                "directory" => json!({ "type": "boolean" }),
                _ => text_or_number(),
            });
            json!({ "type": ["object", "null"], "additionalProperties": either(&[text(), file, json!({ "type": "null" })]) })
        }
        "place" => object(names::PLACE, &|it| match it {
            "only" | "not" | "max" => json!({ "type": "object" }),
            _ => either(&[text(), json!({ "type": "array", "items": text() })]),
        }),
        "job" => either(&[json!({ "type": "boolean" }), declared(names::JOB)]),
        "update" => object(names::UPDATE, &|it| match it {
            "canary" => either(&[declared(names::CANARY), json!({ "type": "null" })]),
            _ => text_or_number(),
        }),
        "backup" => either(&[declared(names::BACKUP), json!({ "type": "null" })]),
        "data" => either(&[text(), declared(names::DATA)]),
        _ => object(names::RESTART, &|it| if it == "factor" { number() } else { text_or_number() }),
    }
}

fn service() -> Value {
    let service = object(names::SERVICE, &|it| match it {
        "backup" | "place" => short(it),
        "env" => json!({ "type": "object" }),
        "cpus" | "replicas" => number(),
        "version" | "mem" | "size" | "user" | "restoreAfter" | "replaceAfter" => text_or_number(),
        _ => text(),
    });
    either(&[text(), service, json!({ "type": "null" })])
}

fn route() -> Value {
    either(&[text(), route_map(names::INGRESS)])
}

/// Returns the schema of a route, or of a map inside it.
fn route_map(table: Table) -> Value {
    object(table, &|name| match names::route_map(table, name) {
        Some((inner, Some(plain))) => {
            let flag = matches!(name, "tls" | "hsts").then(|| json!({ "type": "boolean" }));
            either(&[settings::schema(plain), route_map(inner)].into_iter().chain(flag).collect::<Vec<_>>())
        }
        Some((inner, None)) => route_map(inner),
        None => json!({}),
    })
}

/// Returns the schema of a map that has only declared settings.
fn declared(table: Table) -> Value {
    object(table, &|_| json!({}))
}

/// Returns the schema of a map with these keys and any `x-` extensions. `own` describes the keys that are not declared
/// settings.
fn object(table: Table, own: &dyn Fn(&str) -> Value) -> Value {
    let of = |name: &str| table.setting(name).map_or_else(|| own(name), settings::schema);
    let described = |Key { name, help }| {
        let mut schema = of(name);
        schema["description"] = help.into();
        (name.to_owned(), schema)
    };
    let fields: Map<String, Value> = table.keys().map(described).collect();
    // Editors accept a former name that is given as a pattern, but do not suggest it.
    let former = ALIASES.iter().filter(|it| fields.contains_key(it.1)).map(|it| (format!("^{}$", it.2), of(it.1)));
    let patterns: Map<String, Value> = [("^x-".to_owned(), json!({}))].into_iter().chain(former).collect();
    json!({ "type": "object", "properties": fields, "patternProperties": patterns, "additionalProperties": false })
}

fn text() -> Value {
    json!({ "type": "string" })
}

fn number() -> Value {
    json!({ "type": "number" })
}

fn text_or_number() -> Value {
    json!({ "type": ["string", "number"] })
}

fn either(schemas: &[Value]) -> Value {
    json!({ "anyOf": schemas })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use wire::definition::{FIELDS, READ_ONLY_FIELDS};

    /// Returns all property names in a schema, at any depth.
    fn names_in(schema: &Value) -> BTreeSet<&str> {
        let own = schema["properties"].as_object().into_iter().flat_map(Map::keys).map(String::as_str);
        let fields = schema.as_object().into_iter().flat_map(Map::values);
        let below = fields.chain(schema.as_array().into_iter().flatten());
        own.chain(below.flat_map(names_in)).collect()
    }

    #[test]
    fn schema_covers_all_app_fields() {
        let schema = schema();
        let app = schema["definitions"]["app"]["properties"].as_object().unwrap();
        assert!(names::APP.keys().all(|key| app[key.name]["description"] == key.help));
        // Legacy and unsupported fields are not suggested.
        let unproposed = ["check", "executorResources", "ipAddress", "storeUrls", "uris"];
        let missing = FIELDS.iter().filter(|it| !app.contains_key(**it) && !READ_ONLY_FIELDS.contains(it));
        assert_eq!(missing.copied().collect::<Vec<_>>(), unproposed);
    }

    #[test]
    fn short_form_schemas_have_only_their_own_keys() {
        let schema = schema();
        for form in names::APP.names() {
            let table = names::TABLES.into_iter().find(|table| table.heading.contains(&format!("`{form}`")));
            let nested = match form {
                "ingress" => names::ROUTE_MAPS.map(|(table, _)| table).to_vec(),
                "update" => vec![names::CANARY],
                "use" => vec![names::BACKUP, names::PLACE],
                _ => Vec::new(),
            };
            let expect: BTreeSet<&str> = table.into_iter().chain(nested).flat_map(Table::names).collect();
            assert_eq!(names_in(&schema["definitions"]["app"]["properties"][form]), expect, "{form}");
        }
    }
}
