//! Generates the OpenAPI 3 document and the `/help` page from the route table.
//!
//! Each route carries its own description. Schemas are derived from the response types, so a new response type must
//! derive `JsonSchema`.

pub(crate) use wire::schemas::{app_schema, group_schema};

use crate::route::Access;
use crate::route::operation::{Operation, ResponseSpec};
use crate::route::{Endpoint, Route};
use crate::transport::problem::PROBLEM;
use crate::transport::request::is_v3;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fmt::Write;
use wire::schemas::{Schema, Schemas};
use wire::user;
use wire::v2::ErrorBody;
use wire::v3::Problem;

/// Returns the description and an example of a path parameter.
fn path_parameter(name: &str) -> (&'static str, &'static str) {
    match name {
        "id" => ("A path such as `pay/api`, without the leading slash. Slashes are not escaped.", "pay/api"),
        "group" => ("A group path, without the leading slash. Slashes are not escaped.", "pay"),
        "version" => ("A version: the time at which the definition was accepted.", "2026-11-21T08:00:00.000Z"),
        "task" => ("A task ID.", "pay_api.00e1de40-e1de-8000-8000-000010000000"),
        "deployment" => ("A deployment ID.", "00e1de40-e1de-8000-8000-000010000000"),
        "instance" => ("An instance ID or task ID.", "00e1de40-e1de-8000-8000-000010000000"),
        "node" => ("A node name.", "n1"),
        "channel" => ("The name of a notification channel.", "slack"),
        "code" => ("An error code.", "E0142"),
        "problem" => ("The code of a problem.", "node-lost"),
        "owner" => ("The token's name.", "ci"),
        "member" => ("A server ID.", "2"),
        "operation" => ("An operation ID.", "00e1de40-e1de-8000-8000-000010000000"),
        "lock" => ("A lock ID.", "00e1de40-e1de-8000-8000-000010000000"),
        "volume" => ("A volume ID.", "00e1de40-e1de-8000-8000-000010000000"),
        "orphan" => ("The orphan's instance ID.", "00e1de40-e1de-8000-8000-000010000000"),
        _ => ("A name.", "x"),
    }
}

/// Builds the OpenAPI document.
pub(crate) fn document(routes: &[Route]) -> Value {
    let mut schemas = Schemas::new();
    let mut paths: BTreeMap<&str, Map<String, Value>> = BTreeMap::new();
    let mut names: BTreeMap<String, u32> = BTreeMap::new();
    for route in routes {
        let count = names.entry(operation_id(route.action.endpoint)).or_default();
        *count += 1;
        let mut id = operation_id(route.action.endpoint);
        if *count > 1 {
            let _ = write!(id, "{count}");
        }
        let operation = operation(route, &id, &(route.action.describe)(), &mut schemas);
        paths.entry(route.path).or_default().insert(route.method.to_lowercase(), operation);
    }
    let error = schemas.add(Schema::of::<ErrorBody>());
    let problem = schemas.add(Schema::of::<Problem>());
    let error_response = |kind: &str, schema: &Value| {
        let content = Value::from(Map::from_iter([(kind.to_owned(), json!({ "schema": schema }))]));
        json!({ "description": "An error, with its location and a suggested fix.", "content": content })
    };
    json!({
        "openapi": "3.0.3",
        "info": {
            "title": "Ekiden",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "The Marathon-compatible API is under `/v2` and the native API under `/v3`. Every `GET` route \
                     also supports `HEAD`.",
            "license": { "name": "Apache-2.0" },
        },
        "servers": [{ "url": "/" }],
        "paths": paths,
        // Authentication is required once a token exists.
        "security": [{}, { "token": [] }, { "password": [] }],
        "components": {
            "securitySchemes": {
                "token": { "type": "http", "scheme": "bearer" },
                "password": { "type": "http", "scheme": "basic", "description": "Use the token as the password." },
            },
            "responses": { "Error": error_response("application/json", &error), "Problem": error_response(PROBLEM, &problem) },
            "schemas": schemas.into_definitions(),
        },
    })
}

/// Converts an endpoint name to an operation ID, such as `appList`.
fn operation_id(endpoint: Endpoint) -> String {
    let name = format!("{endpoint:?}");
    name[..1].to_lowercase() + &name[1..]
}

fn operation(route: &Route, id: &str, described: &Operation, schemas: &mut Schemas) -> Value {
    let in_path = path_parameter_names(route.path).map(|name| {
        let (description, example) = path_parameter(name);
        json!({
            "name": name,
            "in": "path",
            "required": true,
            "description": description,
            "example": example,
            "schema": { "type": "string", "minLength": 1 },
        })
    });
    let in_query = described.query.iter().map(|it| it.to_json());
    // Writes record who made them.
    let in_header = (route.method != "GET").then(|| {
        json!({
            "name": "Ekiden-User",
            "in": "header",
            "required": false,
            "description": "The user name to record for this change. Not verified.",
            "example": "anna",
            "schema": { "type": "string", "maxLength": user::CHARS_MAX },
        })
    });
    let mut responses = Map::new();
    for ResponseSpec { status, description, content, headers } in &described.responses {
        let mut response = json!({ "description": description });
        if !content.is_empty() {
            let content = content.iter().map(|(kind, schema)| {
                let schema = schemas.add(*schema);
                let schema = if *kind == "text/event-stream" { sse_schema(&schema) } else { schema };
                ((*kind).to_owned(), json!({ "schema": schema }))
            });
            response["content"] = content.collect::<Map<_, _>>().into();
        }
        if !headers.is_empty() {
            let header = |description: &str| json!({ "description": description, "schema": { "type": "string" } });
            response["headers"] = headers
                .iter()
                .map(|(name, description)| ((*name).to_owned(), header(description)))
                .collect::<Map<_, _>>()
                .into();
        }
        responses.insert(status.to_string(), response);
    }
    let form = if is_v3(route.path) { "Problem" } else { "Error" };
    let unknown: &[u16] = if route.action.access == Access::Public { &[] } else { &[401, 403] };
    for status in described.failures(route.path).iter().chain(unknown) {
        responses.insert(status.to_string(), json!({ "$ref": format!("#/components/responses/{form}") }));
    }
    let mut operation = json!({
        "operationId": id,
        "summary": described.summary,
        "tags": [tag(route.path)],
        "parameters": in_path.chain(in_query).chain(in_header).collect::<Vec<_>>(),
        "responses": responses,
    });
    if let Some(body) = &described.body {
        let schema = schemas.add(body.schema);
        let content = body.media_types.iter().map(|kind| ((*kind).to_owned(), json!({ "schema": schema })));
        operation["requestBody"] = json!({ "required": true, "content": content.collect::<Map<_, _>>() });
    }
    operation
}

/// Returns the schema of a server-sent event. OpenAPI 3.0 cannot describe the data, so an extension does.
fn sse_schema(data: &Value) -> Value {
    json!({
        "type": "object",
        "required": ["data"],
        "properties": {
            "event": { "type": "string", "description": "The event type." },
            "id": { "type": "string", "description": "Send as `Last-Event-ID` to resume." },
            "data": { "type": "string", "description": "JSON that matches the schema in `x-json`.", "x-json": data },
        },
    })
}

/// Returns the parameter names in a route's path.
fn path_parameter_names(path: &str) -> impl Iterator<Item = &str> {
    path.split('{').skip(1).filter_map(|it| Some(it.split_once('}')?.0))
}

/// Returns a route's OpenAPI tag, such as `apps` or `deployments`.
fn tag(path: &str) -> &str {
    let mut parts = path.split('/').filter(|it| !it.is_empty());
    match (parts.next(), parts.next()) {
        (Some("v2" | "v3"), Some(resource)) => resource,
        _ => "server",
    }
}

/// Returns the HTML page that lists the routes.
pub(crate) fn help(routes: &[Route]) -> String {
    let mut rows = String::new();
    for route in routes {
        let (method, path) = (route.method, escape(route.path));
        let path = if method == "GET" && !route.path.contains(['{', '*']) && route.action.endpoint != Endpoint::Events {
            format!("<a href=\"{path}\">{path}</a>")
        } else {
            path
        };
        let what = escape((route.action.describe)().summary);
        let _ = writeln!(rows, "<tr><td>{method}</td><td><code>{path}</code></td><td>{what}</td></tr>");
    }
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head><meta charset=\"utf-8\"><title>Ekiden</title>\n<style>\nbody \
             {{ font-family: sans-serif; margin: 2em; }}\ntable {{ border-collapse: collapse; }}\ntd \
             {{ padding: .2em 1em .2em 0; vertical-align: top; }}\n</style></head>\n<body>\n<h1>Ekiden \
             {}</h1>\n<p>The Marathon-compatible API is under <code>/v2</code> and the native API under \
             <code>/v3</code>. Machine-readable: <a href=\"/v3/openapi.json\">OpenAPI</a> and the JSON schemas of \
             <a href=\"/v2/schemas/app\">apps</a> and <a \
             href=\"/v2/schemas/group\">groups</a>.</p>\n<table>\n{rows}</table>\n</body>\n</html>\n",
        env!("CARGO_PKG_VERSION")
    )
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::router::routes::ROUTES;
    use std::collections::BTreeSet;

    #[test]
    fn every_route_is_described_once() {
        let document = document(&ROUTES);
        let mut ids = BTreeSet::new();
        for route in &*ROUTES {
            let operation = &document["paths"][route.path][route.method.to_lowercase()];
            assert!(operation.is_object(), "{} {}", route.method, route.path);
            assert!(ids.insert(operation["operationId"].as_str().unwrap().to_owned()));
            let summary = operation["summary"].as_str().unwrap();
            assert!(!summary.is_empty() && !summary.ends_with('.'), "{summary}");
            let described = operation["parameters"].as_array().unwrap().iter().filter(|it| it["in"] == "path");
            let described: Vec<_> = described.map(|it| it["name"].as_str().unwrap()).collect();
            assert_eq!(described, path_parameter_names(route.path).collect::<Vec<_>>());
            assert!(operation["responses"].as_object().unwrap().keys().any(|it| it.starts_with(['1', '2', '3'])));
            // Marathon has one DELETE route with a body.
            let reads = matches!(route.method, "POST" | "PUT" | "PATCH") || route.path.ends_with("::instances");
            if !reads {
                assert!(operation.get("requestBody").is_none(), "{} {}", route.method, route.path);
            }
        }
    }

    #[test]
    fn history_filters_belong_to_deployment_list() {
        let document = document(&ROUTES);
        let query = |path: &str| -> Vec<Value> {
            let parameters = document["paths"][path]["get"]["parameters"].as_array().unwrap();
            parameters.iter().filter(|it| it["in"] == "query").map(|it| it["name"].clone()).collect()
        };
        assert_eq!(query("/v3/deployments"), ["before", "limit", "app"]);
        assert!(query("/v3/errors/{code}").is_empty());
    }

    #[test]
    fn pod_update_is_not_described_as_creating() {
        let document = document(&ROUTES);
        let put = &document["paths"]["/v2/pods/{id}"]["put"];
        assert!(!put["summary"].as_str().unwrap().to_lowercase().contains("create"), "{put}");
        assert!(put["responses"].get("201").is_none() && put["responses"].get("404").is_some(), "{put}");
    }

    #[test]
    fn all_references_resolve() {
        fn check(value: &Value, document: &Value) {
            match value {
                Value::Object(fields) => {
                    if let Some(Value::String(reference)) = fields.get("$ref") {
                        let pointer = reference.strip_prefix('#').expect(reference);
                        assert!(document.pointer(pointer).is_some(), "{reference}");
                    }
                    assert!(!fields.contains_key("nullable"), "absent fields must be omitted, not null: {value}");
                    fields.values().for_each(|it| check(it, document));
                }
                Value::Array(items) => items.iter().for_each(|it| check(it, document)),
                _ => {}
            }
        }
        let document = document(&ROUTES);
        check(&document, &document);
        assert!(document["components"]["schemas"].as_object().unwrap().len() > 30);
    }
}
