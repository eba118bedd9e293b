//! Reads definitions from a running Marathon, without their status fields.

use super::Migrate;
use crate::client::remote::{Remote, Request};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use appfile::{Diagnostic, Overrides};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http_client::tls::Trust;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use wire::definition::{self, READ_ONLY_FIELDS};

/// A read-only Marathon client.
pub(super) struct Marathon(Remote);

/// An app or a pod.
#[derive(Clone, Debug)]
pub(super) struct Service {
    /// Its ID, with a leading slash.
    pub(super) id: String,
    pub(super) is_pod: bool,
    /// The Marathon definition.
    pub(super) definition: Map<String, Value>,
    /// Why it cannot be migrated, with paths and fixes. Empty if it can.
    pub(super) errors: Vec<String>,
    /// Fields that have no effect.
    pub(super) ignored_fields: Vec<String>,
}

#[derive(Deserialize)]
struct Apps {
    apps: Vec<Map<String, Value>>,
}

#[derive(Deserialize)]
struct Group {
    id: String,
    #[serde(default)]
    dependencies: Vec<String>,
    #[serde(default)]
    groups: Vec<Group>,
}

/// The dependencies of each group, which its apps inherit.
type Inherited = BTreeMap<String, Vec<String>>;

impl Marathon {
    pub(super) fn new(session: &Session<'_>, asked: &Migrate) -> Result<Self> {
        let login = match &asked.marathon_login {
            Some(file) => Some(std::fs::read_to_string(session.path(file)).map_err(|err| {
                Error::new(Kind::Usage, format!("cannot read the Marathon credentials: {err}")).at(file)
            })?),
            None => session.var("MARATHON_LOGIN"),
        };
        let trust = asked.marathon_ca.as_ref().map_or(Trust::System, |it| Trust::File(session.path(it)));
        let header = login.map(|it| header(it.trim()));
        Remote::new(&asked.marathon, &trust, None, header.as_deref()).map(Self)
    }

    /// Returns everything in a group, or the app or pod with this ID.
    pub(super) async fn services(&self, within: &str) -> Result<Vec<Service>> {
        let Apps { apps } = self.get(Request::get("/v2/apps")).await?;
        let pods = match self.get::<Vec<Map<String, Value>>>(Request::get("/v2/pods")).await {
            // Marathon has no pods before 1.4.
            Err(err) if err.kind == Kind::NotFound => Vec::new(),
            pods => pods?,
        };
        let mut inherited = Inherited::new();
        collect(self.get(Request::get("/v2/groups").with("embed", "group.groups")).await?, &mut inherited);
        let within = text::app_id(within);
        let apps = apps.into_iter().map(|it| app(it, &inherited));
        let mut found: Vec<Service> = apps.chain(pods.into_iter().map(pod)).collect();
        found.retain(|it| is_in(&it.id, &within));
        if found.is_empty() {
            let err = Error::new(Kind::NotFound, format!("Marathon has no apps or pods in {within}"));
            return Err(err.at(self.0.name()));
        }
        found.sort_by(|one, other| one.id.cmp(&other.id));
        Ok(found)
    }

    async fn get<T: DeserializeOwned>(&self, request: Request) -> Result<T> {
        let response = self.0.send(&request).await.map_err(|err| {
            // The default hints refer to Ekiden's servers.
            let hint = match err.kind {
                Kind::Denied => "pass a file with `user:password` or a token to --marathon-login",
                Kind::NotFound => "check Marathon's URL; on DC/OS it ends with /service/marathon",
                _ => "check Marathon's URL, including http:// or https://; to set its CA, use --marathon-ca",
            };
            err.hint(hint)
        })?;
        serde_json::from_slice(&response).map_err(|err| {
            let place = format!("{} on {}", request.line(), self.0.first_server());
            let err = Error::new(Kind::Unexpected, format!("unexpected response from Marathon: {err}")).at(place);
            err.hint("check Marathon's URL; on DC/OS it ends with /service/marathon")
        })
    }
}

impl Service {
    /// Sets the desired instance count.
    pub(super) fn set_instances(&mut self, n: u32) {
        if self.is_pod {
            self.definition.insert("scaling".to_owned(), json!({ "kind": "fixed", "instances": n }));
        } else {
            self.definition.insert("instances".to_owned(), n.into());
        }
    }
}

/// Returns the `Authorization` header for the credentials.
fn header(login: &str) -> String {
    if ["Basic ", "Bearer ", "token="].iter().any(|it| login.starts_with(it)) {
        login.to_owned()
    } else if login.contains(':') {
        format!("Basic {}", STANDARD.encode(login))
    } else {
        format!("token={login}")
    }
}

fn collect(group: Group, into: &mut Inherited) {
    group.groups.into_iter().for_each(|it| collect(it, into));
    if !group.dependencies.is_empty() {
        into.insert(text::app_id(&group.id), group.dependencies.iter().map(|it| text::app_id(it)).collect());
    }
}

/// Returns whether `id` is `group` or below it.
fn is_in(id: &str, group: &str) -> bool {
    group == "/" || id.strip_prefix(group).is_some_and(|it| it.is_empty() || it.starts_with('/'))
}

/// Converts an app from Marathon's response. Only apps are migrated, so each inherits its groups' dependencies.
fn app(mut printed: Map<String, Value>, inherited: &Inherited) -> Service {
    let id = text::app_id(printed.get("id").and_then(Value::as_str).unwrap_or_default());
    let own = printed.get("dependencies").and_then(Value::as_array).into_iter().flatten();
    let mut all: Vec<Value> = own.cloned().collect();
    for it in inherited.iter().filter(|it| is_in(&id, it.0)).flat_map(|it| it.1) {
        if !is_in(&id, it) && !all.iter().any(|other| other == it) {
            all.push(it.as_str().into());
        }
    }
    if !all.is_empty() {
        printed.insert("dependencies".to_owned(), all.into());
    }
    // Parse it like a file that holds an API response.
    let (mut apps, mut faults) = appfile::read(&Value::Object(printed.clone()).to_string(), &Overrides::default());
    let definition = match apps.pop() {
        Some(app) => {
            faults.extend(appfile::check(&app));
            app.definition.to_json()
        }
        None => Value::Object(printed.clone()),
    };
    let definition = if let Value::Object(fields) = definition { fields } else { printed };
    let definition = definition.into_iter().filter(|it| !READ_ONLY_FIELDS.contains(&it.0.as_str())).collect();
    let (ignored_fields, wrong): (Vec<_>, Vec<_>) = faults.into_iter().partition(|it| it.is_ignorable);
    let [errors, ignored_fields] = [wrong, ignored_fields].map(|it| it.into_iter().map(format_diagnostic).collect());
    Service { id, is_pod: false, definition, errors, ignored_fields }
}

fn format_diagnostic(fault: Diagnostic) -> String {
    fault.hint.iter().fold(fault.message, |what, hint| format!("{what}; {hint}"))
}

/// Converts a pod from Marathon's response and fills in Ekiden's defaults.
fn pod(mut printed: Map<String, Value>) -> Service {
    printed.shift_remove("version");
    let id = text::app_id(printed.get("id").and_then(Value::as_str).unwrap_or_default());
    let (read, errors, ignored_fields) = match definition::check_pod(&printed) {
        Ok((pod, warnings)) => {
            let ignored_fields =
                warnings.iter().filter(|it| it.has_no_effect).map(|it| format!("{}: {}", it.path, it.message));
            (serde_json::to_value(pod).ok(), Vec::new(), ignored_fields.collect())
        }
        Err(problems) => {
            let reported = problems.details().into_iter();
            let reported =
                reported.flat_map(|it| it.errors.into_iter().map(move |error| format!("{}: {error}", it.path)));
            (None, reported.collect(), Vec::new())
        }
    };
    let mut definition = if let Some(Value::Object(fields)) = read { fields } else { printed };
    definition.shift_remove("version");
    Service { id, is_pod: true, definition, errors, ignored_fields }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(value: &Value, inherited: &Inherited) -> Service {
        app(value.as_object().unwrap().clone(), inherited)
    }

    #[test]
    fn builds_authorization_header() {
        for (login, expect) in [
            ("anna:secret", "Basic YW5uYTpzZWNyZXQ="),
            ("eyJ.x.y", "token=eyJ.x.y"),
            ("token=eyJ.x.y", "token=eyJ.x.y"),
            ("Bearer a:b", "Bearer a:b"),
        ] {
            assert_eq!(header(login), expect, "{login}");
        }
    }

    #[test]
    fn inherits_group_dependencies_except_itself() {
        let groups = json!({ "id": "/", "groups": [
            { "id": "/pay", "dependencies": ["/db", "/pay/queue"], "groups": [{ "id": "/pay/queue" }] },
            { "id": "/payroll", "dependencies": ["/x"] },
        ] });
        let mut inherited = Inherited::new();
        collect(serde_json::from_value(groups).unwrap(), &mut inherited);
        for (id, own, expect) in [
            ("/pay/api", json!(["/db"]), json!(["/db", "/pay/queue"])),
            ("/pay/queue/a", json!([]), json!(["/db"])),
            ("/db", json!(["/y"]), json!(["/y"])),
            ("/pay/b", Value::Null, json!(["/db", "/pay/queue"])),
        ] {
            let app = read(&json!({ "id": id, "cmd": "x", "dependencies": own }), &inherited);
            assert_eq!((&app.definition["dependencies"], &app.errors[..]), (&expect, &[][..]), "{id}");
        }
    }

    #[test]
    fn reports_unsupported_fields_with_path_and_fix() {
        let printed = json!({ "id": "/a", "cmd": "x", "gpus": 1, "tasksRunning": 1, "version": "2019", "odd": 1 });
        let app = read(&printed, &Inherited::new());
        assert!(
            app.errors[0].starts_with("/gpus: 'gpus' is not supported: ") && app.errors.len() == 1,
            "{:?}",
            app.errors
        );
        assert!(app.ignored_fields.len() == 1 && app.ignored_fields[0].contains("`odd`"), "{:?}", app.ignored_fields);
        assert_eq!(app.definition.keys().collect::<Vec<_>>(), ["id", "cmd", "gpus"]);
        let pod = pod(json!({ "id": "/p", "version": "2019", "containers": [] }).as_object().unwrap().clone());
        assert!(!pod.errors.is_empty() && !pod.definition.contains_key("version"));
    }
}
