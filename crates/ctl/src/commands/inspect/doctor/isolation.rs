//! Finds isolated apps whose published ports bypass their isolation.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use serde_json::Value;

/// Returns each such app with its environment or isolated group.
pub(super) async fn published_apps(session: &Session<'_>) -> Result<Vec<(String, String)>> {
    let get = async |path: &'static str| {
        session.request_optional::<Value>(Request::get(path)).await.map(|found| found.unwrap_or_default().0)
    };
    let (policies, environments) = (get("/v3/policies").await?, get("/v3/environments").await?);
    let isolated = paths(list(&policies["policies"]).filter(|it| it["isolated"] == true));
    let environments = paths(list(&environments["environments"]));
    if isolated.is_empty() && environments.is_empty() {
        return Ok(Vec::new());
    }
    Ok(find(&get("/v2/apps").await?, &isolated, &environments))
}

/// In environments, only apps with data are reported, since a preview's web app is meant to be visited.
fn find(apps: &Value, isolated: &[&str], environments: &[&str]) -> Vec<(String, String)> {
    let exposed = |app: &Value| {
        let (id, container) = (app["id"].as_str()?, &app["container"]);
        let is_published = list(&container["portMappings"]).any(|it| it["hostPort"].is_number())
            || list(&app["portDefinitions"]).next().is_some();
        let has_data = list(&container["volumes"]).any(|it| it["persistent"].is_object() || it["external"].is_object());
        let covers = |group: &&&str| format!("{id}/").starts_with(&format!("{}/", group.trim_end_matches('/')));
        let zone = match environments.iter().find(covers) {
            Some(environment) => has_data.then_some(environment)?,
            None => isolated.iter().rfind(covers)?,
        };
        is_published.then(|| (id.to_owned(), (*zone).to_owned()))
    };
    list(&apps["apps"]).filter_map(exposed).collect()
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn paths<'a>(items: impl Iterator<Item = &'a Value>) -> Vec<&'a str> {
    items.filter_map(|it| it["path"].as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn names_isolated_apps_and_preview_databases_with_a_host_port() {
        let app = |id: &str, host_port: Option<u16>| {
            let volumes = if id.ends_with("/db") { json!([{ "persistent": {} }]) } else { json!([]) };
            json!({ "id": id, "container": { "portMappings": [{ "hostPort": host_port }], "volumes": volumes } })
        };
        let apps = json!({ "apps": [
            app("/prod/web", Some(0)), app("/prod/db", None), app("/products/web", Some(0)),
            app("/pr/web", Some(0)), app("/pr/db", Some(5432)),
        ] });
        let expect = [("/prod/web", "/prod"), ("/pr/db", "/pr")].map(|it| (it.0.to_owned(), it.1.to_owned()));
        assert_eq!(find(&apps, &["/prod"], &["/pr"]), expect);
    }
}
