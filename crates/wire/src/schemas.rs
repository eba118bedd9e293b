//! JSON schemas of requests and responses, derived from the types in [`crate::v2`] and [`crate::v3`].

use crate::limits;
use crate::v2::{App, Pod};
use crate::v3;
use schemars::JsonSchema;
use schemars::generate::{SchemaGenerator, SchemaSettings};
use schemars::transform::{RecursiveTransform, Transform};
use serde_json::{Map, Value, json};

/// A schema that is generated lazily.
#[derive(Clone, Copy, Debug)]
pub enum Schema {
    /// The schema of one type.
    Of(fn(&mut SchemaGenerator) -> schemars::Schema),
    /// One of two types.
    Either(fn(&mut SchemaGenerator) -> schemars::Schema, fn(&mut SchemaGenerator) -> schemars::Schema),
    /// Any string.
    Text,
    /// Any object.
    Object,
    /// An app definition in a request.
    Definition,
    /// A partial app definition.
    Update,
    /// A list of partial definitions, each with an ID.
    Updates,
    /// A group update.
    Group,
    /// A pod definition in a request.
    Pod,
    /// The body of `POST /v3/deploy`.
    Deploy,
    /// The body of `POST /v3/apply`.
    Apply,
}

impl Schema {
    /// Returns the schema of a response type.
    pub const fn of<T: JsonSchema>() -> Self {
        Self::Of(SchemaGenerator::subschema_for::<T>)
    }

    /// Returns the schema of a response that has one of two types.
    pub const fn either<T: JsonSchema, U: JsonSchema>() -> Self {
        Self::Either(SchemaGenerator::subschema_for::<T>, SchemaGenerator::subschema_for::<U>)
    }
}

/// The named schemas of a document.
pub struct Schemas {
    generator: SchemaGenerator,
    written: Map<String, Value>,
}

impl Schemas {
    /// Creates an empty set of schemas.
    pub fn new() -> Self {
        let settings = SchemaSettings::openapi3().for_serialize().with(|it| it.meta_schema = None);
        Self { generator: settings.with_transform(RecursiveTransform(normalize)).into_generator(), written: Map::new() }
    }

    /// Adds a schema to the document if needed, and returns it or a reference to it.
    pub fn add(&mut self, schema: Schema) -> Value {
        match schema {
            Schema::Of(make) => {
                let mut schema = make(&mut self.generator);
                for transform in self.generator.transforms_mut() {
                    transform.transform(&mut schema);
                }
                schema.to_value()
            }
            Schema::Either(one, other) => {
                json!({ "anyOf": [self.add(Schema::Of(one)), self.add(Schema::Of(other))] })
            }
            Schema::Text => json!({ "type": "string" }),
            Schema::Object => json!({ "type": "object" }),
            Schema::Definition => self.write("AppDefinition", || definition(true)),
            Schema::Update => self.write("AppUpdate", || definition(false)),
            Schema::Group => {
                let app = self.add(Schema::Definition);
                self.write("GroupUpdate", || group(app))
            }
            Schema::Pod => self.write("PodDefinition", pod),
            Schema::Deploy | Schema::Apply => {
                let (app, update) = (self.add(Schema::Definition), self.add(Schema::Update));
                let git = self.add(Schema::of::<v3::Commit>());
                let ci = self.add(Schema::of::<v3::Build>());
                let request = || deploy(&app, &update, &git, &ci);
                if matches!(schema, Schema::Deploy) {
                    return self.write("DeployRequest", request);
                }
                let policy = self.add(Schema::of::<v3::RunPolicy>());
                self.write("ApplyRequest", || apply(request(), &policy))
            }
            Schema::Updates => json!({ "type": "array", "items": self.write("AppDefinition", || definition(true)) }),
        }
    }

    fn write(&mut self, name: &str, make: impl FnOnce() -> Value) -> Value {
        self.written.entry(name).or_insert_with(|| move_limits_to_descriptions(make()));
        json!({ "$ref": format!("#/components/schemas/{name}") })
    }

    /// Returns all referenced schemas.
    pub fn into_definitions(mut self) -> Map<String, Value> {
        let mut definitions = self.generator.take_definitions(true);
        definitions.extend(self.written);
        definitions
    }
}

/// Corrects generated schemas: absent fields are omitted, not `null`, and lists of the unit type are always empty.
fn normalize(schema: &mut schemars::Schema) {
    schema.remove("nullable");
    for bound in ["minimum", "maximum", "default"] {
        if let Some(Value::Number(number)) = schema.get_mut(bound)
            && let Some(whole) = number.as_f64().filter(|it| it.fract() == 0.0)
        {
            *number = (whole as i64).into();
        }
    }
    let is_of_nothing = schema.get("items").is_some_and(|it| {
        it["type"] == "null" || it.as_object().is_some_and(Map::is_empty) || it["enum"] == json!([null])
    });
    if is_of_nothing {
        schema.insert("items".to_owned(), json!({ "type": "object" }));
        schema.insert("maxItems".to_owned(), 0.into());
    }
}

/// Returns the request schema of an app: the response schema, with every field except the ID optional.
fn definition(needs_id: bool) -> Value {
    let settings = SchemaSettings::openapi3().for_serialize().with(|it| {
        it.meta_schema = None;
        it.inline_subschemas = true;
    });
    let mut schema = without_required::<App>(settings);
    if let Some(fields) = schema["properties"].as_object_mut() {
        fields.remove("versionInfo");
    }
    schema["title"] = (if needs_id { "AppDefinition" } else { "AppUpdate" }).into();
    schema["description"] =
        "An app definition. Omitted fields take their defaults. Marathon's legacy fields `ports`, `uris` and \
             `container.docker.network` are also accepted."
            .into();
    schema["example"] = json!({
        "id": "/pay/api",
        "instances": 2,
        "cpus": 0.1,
        "mem": 64,
        "networks": [{ "mode": "container/bridge" }],
        "container": {
            "type": "DOCKER",
            "docker": { "image": "nginx:1.25" },
            "portMappings": [{ "containerPort": 80, "name": "web" }],
        },
        "healthChecks": [{ "protocol": "HTTP", "path": "/", "intervalSeconds": 5 }],
        "labels": { "team": "pay" },
    });
    if needs_id {
        schema["required"] = json!(["id"]);
    }
    add_limits(&mut schema);
    schema
}

/// Returns a type's schema with all fields optional.
fn without_required<T: JsonSchema>(settings: SchemaSettings) -> Value {
    let mut schema =
        settings.with_transform(RecursiveTransform(normalize)).into_generator().into_root_schema_for::<T>();
    RecursiveTransform(|it: &mut schemars::Schema| drop(it.remove("required"))).transform(&mut schema);
    schema.to_value()
}

/// Returns the request schema of a pod.
fn pod() -> Value {
    let settings = SchemaSettings::openapi3().for_serialize().with(|it| {
        it.meta_schema = None;
        it.inline_subschemas = true;
    });
    let mut schema = without_required::<Pod>(settings);
    schema["title"] = "PodDefinition".into();
    schema["required"] = json!(["id", "containers"]);
    schema["example"] = json!({
        "id": "/pay/worker",
        "containers": [{
            "name": "main",
            "resources": { "cpus": 0.1, "mem": 32 },
            "image": { "kind": "DOCKER", "id": "nginx:1.25" },
            "endpoints": [{ "name": "web", "containerPort": 80, "hostPort": 0, "protocol": ["tcp"] }],
        }],
        "networks": [{ "mode": "container/bridge" }],
        "scaling": { "kind": "fixed", "instances": 1 },
    });
    add_limits(&mut schema);
    schema
}

/// Returns the request schema of `POST /v3/deploy`.
fn deploy(app: &Value, update: &Value, git: &Value, ci: &Value) -> Value {
    let text = |what: &str| json!({ "type": "string", "description": what });
    let patch = json!({
        "type": "object",
        "description": "A change to an existing app.",
        "properties": {
            "id": text("The app's ID."),
            "set": { "allOf": [update], "description": "A merge patch for the definition; null unsets a field." },
            "image": text("The new image. Shorthand for `set.container.docker.image`."),
            "version": text("The expected current version."),
        },
        "required": ["id"],
    });
    let mut schema = json!({
        "title": "DeployRequest",
        "type": "object",
        "properties": {
            "apps": {
                "type": "array",
                "items": { "anyOf": [app, patch] },
                "description": "Complete app definitions or patches.",
            },
            "force": { "type": "boolean", "description": "Supersede deployments that lock any of the apps." },
            "comment": text("The reason for the change."),
            "deadline": text("Fail if there is no progress for this duration, such as `30s` or `10m`. `0` disables the \
                     deadline."),
            "rollback": { "type": "boolean", "description": "Roll back automatically on failure." },
            "takeOver": { "type": "boolean", "description": "Supersede a failing deployment of the same apps." },
            "upgradeServices": { "type": "boolean", "description": "Restart backing services with the newest built-in template." },
            "plan": text("A plan token. The request is rejected if the plan is stale."),
            "git": { "allOf": [git], "description": "The source commit." },
            "ci": { "allOf": [ci], "description": "The CI build." },
        },
        "required": ["apps"],
        "example": { "apps": [{ "id": "/pay/api", "image": "nginx:1.25" }], "git": { "sha": "4be1a0" } },
    });
    add_limits(&mut schema);
    schema
}

/// Returns the request schema of `POST /v3/apply`, given that of a deploy.
fn apply(mut schema: Value, policy: &Value) -> Value {
    let field = |kind: &str, what: &str| json!({ "type": kind, "description": what });
    let list = |items: &Value, what: &str| json!({ "type": "array", "items": items, "description": what });
    let paths = |what: &str| list(&json!({ "type": "string" }), what);
    let secret = json!({
        "type": "object",
        "properties": { "path": field("string", "The secret's path."), "value": field("string", "Its value.") },
        "required": ["path", "value"],
    });
    let file = json!({
        "type": "object",
        "properties": {
            "name": field("string", "The file's path within the directory."),
            "project": field("string", "Its project."),
            "apps": paths("The apps that it defines."),
            "secrets": paths("The secrets that it defines."),
            "policies": paths("The policies that it defines."),
        },
        "required": ["name"],
    });
    for (name, property) in [
        ("directory", field("string", "The name under which the cluster tracks what this directory creates.")),
        ("environment", field("string", "The environment. Each one is tracked separately.")),
        ("secrets", list(&secret, "The secrets. A changed value restarts the apps that use it.")),
        ("policies", list(policy, "The run policies, each with its `path`.")),
        ("files", list(&file, "The files that define the objects.")),
        ("prune", field("boolean", "Remove the objects that the directory created and no longer defines.")),
        ("destroyData", field("boolean", "With `prune`, also remove apps that have volumes.")),
        ("adopt", field("boolean", "Take over existing objects, so that they can be pruned later.")),
        (
            "overrideEnvironments",
            list(&json!({ "type": "string" }), "Other environments whose objects may be changed."),
        ),
    ] {
        schema["properties"][name] = property;
    }
    schema["title"] = "ApplyRequest".into();
    schema["required"] = json!(["directory"]);
    schema["example"] = json!({ "directory": "pay", "secrets": [{ "path": "/pay/token", "value": "example" }] });
    add_limits(&mut schema);
    schema
}

/// Returns the request schema of a group. `version` and `scaleBy` exclude the other fields.
fn group(app: Value) -> Value {
    let of = |items: Value| json!({ "type": "array", "items": items });
    let mut schema = json!({
        "title": "GroupUpdate",
        "type": "object",
        "properties": {
            "id": { "type": "string" },
            "apps": of(app),
            "groups": of(json!({ "$ref": "#/components/schemas/GroupUpdate" })),
            "dependencies": of(json!({ "type": "string" })),
            "scaleBy": { "type": "number", "minimum": 0 },
            "version": { "type": "string" },
        },
        "example": { "id": "/pay", "dependencies": [], "groups": [{ "id": "db" }] },
    });
    add_limits(&mut schema);
    schema
}

/// Adds the size limits from [`limits`] to each list, map and string.
fn add_limits(schema: &mut Value) {
    let Some(fields) = schema.get_mut("properties").and_then(Value::as_object_mut) else { return };
    for (name, field) in fields {
        add_limits_of(name, field);
    }
}

/// Moves limits into descriptions. Otherwise, schema-based fuzzers would mostly generate lists with thousands of items.
fn move_limits_to_descriptions(mut schema: Value) -> Value {
    let words = [("maxItems", "items"), ("maxProperties", "entries"), ("maxLength", "bytes")];
    if let Some(fields) = schema.as_object_mut() {
        for (keyword, what) in words {
            let Some(max) = fields.get(keyword).and_then(Value::as_u64).filter(|it| *it > 0) else { continue };
            fields.remove(keyword);
            let output =
                fields.get("description").and_then(Value::as_str).map_or_else(String::new, |it| format!("{it} "));
            fields.insert("description".to_owned(), format!("{output}At most {max} {what}.").into());
        }
        for part in fields.values_mut() {
            *part = move_limits_to_descriptions(part.take());
        }
    }
    schema
}

fn add_limits_of(name: &str, field: &mut Value) {
    match field["type"].as_str() {
        Some("array") => {
            if field.get("maxItems").is_none() {
                field["maxItems"] = limits::items_max(name).into();
            }
            if let Some(items) = field.get_mut("items") {
                add_limits_of(name, items);
            }
        }
        // `maxLength` counts characters, so the byte limit is an upper bound.
        Some("string") if field.get("enum").is_none() => field["maxLength"] = limits::text_bytes_max(name).into(),
        Some("object") if field["additionalProperties"]["type"] == "string" => {
            field["maxProperties"] = limits::ENTRIES_MAX.into();
            field["additionalProperties"]["maxLength"] = limits::LONG_TEXT_BYTES_MAX.into();
        }
        _ => add_limits(field),
    }
}

/// The JSON Schema draft that Marathon users validate with.
const DRAFT: &str = "http://json-schema.org/draft-04/schema#";

/// Returns the JSON Schema (draft 4) of an app definition.
pub fn app_schema() -> Value {
    let mut schema = definition(true);
    schema["$schema"] = DRAFT.into();
    if let Some(schema) = schema.as_object_mut() {
        schema.remove("example");
    }
    schema
}

/// Returns the JSON Schema (draft 4) of a group.
pub fn group_schema() -> Value {
    let mut app = app_schema();
    if let Some(app) = app.as_object_mut() {
        app.remove("$schema");
    }
    let path = |what: &str| json!({ "type": "string", "description": what });
    let mut schema = json!({
        "$schema": DRAFT,
        "title": "Group",
        "description": "Apps and groups under one path.",
        "type": "object",
        "properties": {
            "id": path("The group's path. Without a leading slash, it is relative to the parent group."),
            "apps": { "type": "array", "items": { "$ref": "#/definitions/app" }, "description": "The apps directly in this group." },
            "groups": { "type": "array", "items": { "$ref": "#" }, "description": "The subgroups." },
            "dependencies": {
                "type": "array",
                "items": path("The path of an app or a group."),
                "description": "Apps and groups that must start first.",
            },
        },
        "required": ["id"],
        "definitions": { "app": app },
    });
    add_limits(&mut schema);
    schema
}

impl Default for Schemas {
    fn default() -> Self {
        Self::new()
    }
}
