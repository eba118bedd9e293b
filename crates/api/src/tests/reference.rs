//! Generates the route tables of `docs/reference/api-v3.md` from the OpenAPI document and the routes' access rules.

use crate::route::{Access, Route};
use crate::router::routes::ROUTES;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write as _;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/api-v3.md");
const BEGIN: &str = "<!-- BEGIN GENERATED: UPDATE_EXPECT=1 cargo test -p api --lib reference -->\n";
const END: &str = "<!-- END GENERATED -->\n";

/// The page's sections, each with the OpenAPI tags that it covers.
const SECTIONS: [(&str, &[&str]); 17] = [
    ("Apps and instances", &["apps", "instances"]),
    (
        "Deployments",
        &["deploy", "plan", "apply", "directories", "drift", "rollback", "convert", "deployments", "images"],
    ),
    ("Routes, gateways and certificates", &["routes", "traffic", "gateways", "certificates"]),
    ("Operations", &["operations"]),
    ("Locks", &["locks"]),
    ("Environments, releases and performance reports", &["environments", "releases", "flow", "perf"]),
    ("Secrets and run policies", &["secrets", "policies"]),
    ("Volumes and data snapshots", &["volumes", "data", "imports", "moves", "backups", "verifications", "recovery"]),
    ("Replicated services", &["replicas", "switchovers"]),
    ("Problems", &["problems", "notifications"]),
    ("Logs", &["logs"]),
    ("Events and resource usage", &["events", "stream", "stats"]),
    ("Cost and sizing", &["cost", "recommendations", "consolidation"]),
    ("Nodes", &["nodes", "orphans", "rebalance", "breaker", "settings"]),
    ("Servers and backups", &["members", "snapshot"]),
    ("Authentication", &["session", "login", "tokens", "audit"]),
    ("API description", &["openapi.json", "schemas", "errors"]),
];

/// The page's introduction explains these query parameters and statuses, so the tables do not repeat them.
const LOCK_PARAMETERS: [&str; 3] = ["waitForLock", "waitForManual", "place"];
const COMMON_STATUSES: [&str; 11] = ["400", "401", "403", "405", "406", "408", "413", "415", "422", "502", "503"];

#[test]
fn api_v3_page_is_up_to_date() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (before, rest) = page.split_once(BEGIN).expect("the page has a begin marker");
    let (_, after) = rest.split_once(END).expect("the page has an end marker");
    let expected = format!("{before}{BEGIN}\n{}{END}{after}", sections());
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(PAGE, expected).unwrap();
    } else {
        assert!(page == expected, "docs/reference/api-v3.md is out of date; rerun with UPDATE_EXPECT=1");
    }
}

fn sections() -> String {
    let document: Value = serde_json::from_str(&crate::router::routes::OPENAPI_DOCUMENT).unwrap();
    let mut by_tag: BTreeMap<&str, Vec<(&Route, &Value)>> = BTreeMap::new();
    for route in ROUTES.iter().filter(|it| it.path.starts_with("/v3/")) {
        let operation = &document["paths"][route.path][route.method.to_lowercase()];
        by_tag.entry(text(&operation["tags"][0])).or_default().push((route, operation));
    }
    let mut page = String::new();
    for (title, tags) in SECTIONS {
        let mut routes = Vec::new();
        for tag in tags {
            let mut tagged = by_tag.remove(tag).unwrap_or_else(|| panic!("no route has the tag {tag}"));
            tagged.sort_by_key(|it| it.0.path);
            routes.extend(tagged);
        }
        let _ = writeln!(page, "## {title}\n\n{}", section(&routes));
    }
    assert!(by_tag.is_empty(), "add these tags to SECTIONS: {:?}", by_tag.keys());
    page
}

/// Renders a table of routes, followed by their query parameters.
fn section(routes: &[(&Route, &Value)]) -> String {
    let mut table = "| Route | Description | Role | Request | Responses |\n|---|---|---|---|---|\n".to_owned();
    let mut parameters: Vec<(&str, Vec<String>)> = Vec::new();
    for (route, operation) in routes {
        let query = operation["parameters"].as_array().unwrap().iter().filter(|it| it["in"] == "query");
        let query: Vec<_> = query.filter(|it| !LOCK_PARAMETERS.contains(&text(&it["name"]))).collect();
        let names = query.iter().map(|it| {
            let required = if it["required"] == true { " (required)" } else { "" };
            format!("`{}`{required}", text(&it["name"]))
        });
        let request: Vec<_> = body(&operation["requestBody"]).into_iter().chain(names).collect();
        let responses = operation["responses"].as_object().unwrap().iter();
        let responses: BTreeMap<_, _> = responses.filter(|it| !COMMON_STATUSES.contains(&it.0.as_str())).collect();
        let responses: Vec<_> = responses
            .into_iter()
            .map(|(status, it)| body(it).map_or_else(|| status.clone(), |body| format!("{status} {body}")))
            .collect();
        let _ = writeln!(
            table,
            "| `{} {}` | {} | {} | {} | {} |",
            route.method,
            route.path,
            text(&operation["summary"]),
            role(route.action.access),
            request.join(", "),
            responses.join(", ")
        );
        // The introduction explains `force`.
        let described: Vec<_> = query
            .iter()
            .filter(|it| it["name"] != "force")
            .map(|it| format!("`{}`: {}", text(&it["name"]), text(&it["description"])))
            .collect();
        parameters.push((route.path, described));
    }
    parameters.retain(|it| !it.1.is_empty());
    parameters.dedup();
    for (path, described) in parameters {
        let _ = writeln!(table, "\nQuery parameters of `{path}`:\n\n- {}", described.join("\n- "));
    }
    table
}

fn role(access: Access) -> String {
    match access {
        Access::Public => "none".to_owned(),
        Access::InScope(role) => format!("{role:?}").to_lowercase(),
        Access::ClusterWide(role) => format!("{role:?} on `/`").to_lowercase(),
    }
}

/// Names the schemas of a request or response body, or the media types that have no named schema.
fn body(body: &Value) -> Option<String> {
    let mut names: Vec<_> = body["content"]
        .as_object()?
        .iter()
        .map(|(media_type, it)| match it["schema"]["$ref"].as_str().and_then(|it| it.rsplit('/').next()) {
            Some(schema) => format!("*{schema}*"),
            None => format!("`{media_type}`"),
        })
        .collect();
    names.sort();
    names.dedup();
    Some(names.join(" or "))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}
