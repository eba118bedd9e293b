//! What a live Marathon has: definitions, without all that it prints beside them.

use super::Migrate;
use crate::client::remote::{Remote, Request};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::appfile::{self, Fault, Wish};
use crate::text;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http_client::tls::Trust;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use wire::definition::{self, BESIDE};

/// A Marathon that is asked, and never told anything.
pub(super) struct Marathon(Remote);

/// An app or a pod.
#[derive(Clone, Debug)]
pub(super) struct Service {
    /// Its path, with its leading slash.
    pub(super) id: String,
    pub(super) is_pod: bool,
    /// In Marathon's words.
    pub(super) definition: Map<String, Value>,
    /// What of it is not taken, each with its place and what to do instead; empty where all of it is.
    pub(super) why: Vec<String>,
    /// What of it has no effect.
    pub(super) void: Vec<String>,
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

/// What apps depend on by their groups.
type Inherited = BTreeMap<String, Vec<String>>;

impl Marathon {
    pub(super) fn new(session: &Session<'_>, asked: &Migrate) -> Result<Self> {
        let login = match &asked.marathon_login {
            Some(file) => Some(std::fs::read_to_string(session.path(file)).map_err(|err| {
                Error::new(Kind::Usage, format!("the login for Marathon cannot be read: {err}")).at(file)
            })?),
            None => session.var("MARATHON_LOGIN"),
        };
        let trust = asked.marathon_ca.as_ref().map_or(Trust::System, |it| Trust::File(session.path(it)));
        let header = login.map(|it| header(it.trim()));
        Remote::new(&asked.marathon, &trust, None, header.as_deref()).map(Self)
    }

    /// All that is in a group, or the one app or pod of this path.
    pub(super) async fn services(&self, within: &str) -> Result<Vec<Service>> {
        let Apps { apps } = self.get(Request::get("/v2/apps")).await?;
        let pods = match self.get::<Vec<Map<String, Value>>>(Request::get("/v2/pods")).await {
            // Before 1.4 there were none.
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
            let err = Error::new(Kind::NotFound, format!("Marathon has neither an app nor a pod in {within}"));
            return Err(err.at(self.0.name()));
        }
        found.sort_by(|one, other| one.id.cmp(&other.id));
        Ok(found)
    }

    async fn get<T: DeserializeOwned>(&self, request: Request) -> Result<T> {
        let answer = self.0.send(&request).await.map_err(|err| {
            // What helps elsewhere is said of Ekiden's own servers.
            let hint = match err.kind {
                Kind::Denied => "name a file with `user:password`, or with a token, by --marathon-login",
                Kind::NotFound => "is this Marathon's own address? In DC/OS it ends with /service/marathon",
                _ => "is this where Marathon answers? Write http:// or https://; its CA is named by --marathon-ca",
            };
            err.hint(hint)
        })?;
        serde_json::from_slice(&answer).map_err(|err| {
            let place = format!("{} of {}", request.line(), self.0.first_server());
            let err = Error::new(Kind::Unexpected, format!("this is not what Marathon answers: {err}")).at(place);
            err.hint("is it Marathon's own address? In DC/OS it ends with /service/marathon")
        })
    }
}

impl Service {
    /// How many instances it shall have.
    pub(super) fn set_instances(&mut self, n: u32) {
        if self.is_pod {
            self.definition.insert("scaling".to_owned(), json!({ "kind": "fixed", "instances": n }));
        } else {
            self.definition.insert("instances".to_owned(), n.into());
        }
    }
}

/// A login as the request has it.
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

/// Whether a path is this one, or below it.
fn is_in(id: &str, group: &str) -> bool {
    group == "/" || id.strip_prefix(group).is_some_and(|it| it.is_empty() || it.starts_with('/'))
}

/// An app as it is printed. Groups are no more here than their apps, so each takes over what its groups depend on.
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
    // Read as any file with a definition that was printed.
    let (mut apps, mut faults) = appfile::read(&Value::Object(printed.clone()).to_string(), &Wish::default());
    let definition = match apps.pop() {
        Some(app) => {
            faults.extend(appfile::check(&app));
            app.definition.to_json()
        }
        None => Value::Object(printed.clone()),
    };
    let definition = if let Value::Object(fields) = definition { fields } else { printed };
    let definition = definition.into_iter().filter(|it| !BESIDE.contains(&it.0.as_str())).collect();
    let (void, wrong): (Vec<_>, Vec<_>) = faults.into_iter().partition(|it| it.is_void);
    let [why, void] = [wrong, void].map(|it| it.into_iter().map(told).collect());
    Service { id, is_pod: false, definition, why, void }
}

fn told(fault: Fault) -> String {
    fault.hint.iter().fold(fault.what, |what, hint| format!("{what}; {hint}"))
}

/// A pod as it is printed, with all defaults of a pod here.
fn pod(mut printed: Map<String, Value>) -> Service {
    printed.shift_remove("version");
    let id = text::app_id(printed.get("id").and_then(Value::as_str).unwrap_or_default());
    let (read, why, void) = match definition::check_pod(&printed) {
        Ok((pod, warnings)) => {
            let void = warnings.iter().filter(|it| it.is_void).map(|it| format!("{}: {}", it.path, it.message));
            (serde_json::to_value(pod).ok(), Vec::new(), void.collect())
        }
        Err(problems) => {
            let told = problems.details().into_iter();
            let told = told.flat_map(|it| it.errors.into_iter().map(move |error| format!("{}: {error}", it.path)));
            (None, told.collect(), Vec::new())
        }
    };
    let mut definition = if let Some(Value::Object(fields)) = read { fields } else { printed };
    definition.shift_remove("version");
    Service { id, is_pod: true, definition, why, void }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(value: &Value, inherited: &Inherited) -> Service {
        app(value.as_object().unwrap().clone(), inherited)
    }

    #[test]
    fn a_login_is_sent_as_who_is_asked_wants_it() {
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
    fn an_app_depends_on_what_its_groups_depend_on_and_never_on_itself() {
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
            assert_eq!((&app.definition["dependencies"], &app.why[..]), (&expect, &[][..]), "{id}");
        }
    }

    #[test]
    fn what_is_not_taken_is_told_with_its_place_and_what_to_do() {
        let printed = json!({ "id": "/a", "cmd": "x", "gpus": 1, "tasksRunning": 1, "version": "2019", "odd": 1 });
        let app = read(&printed, &Inherited::new());
        assert!(app.why[0].starts_with("/gpus: 'gpus' is not supported: ") && app.why.len() == 1, "{:?}", app.why);
        assert!(app.void.len() == 1 && app.void[0].contains("`odd`"), "{:?}", app.void);
        assert_eq!(app.definition.keys().collect::<Vec<_>>(), ["id", "cmd", "gpus"]);
        let pod = pod(json!({ "id": "/p", "version": "2019", "containers": [] }).as_object().unwrap().clone());
        assert!(!pod.why.is_empty() && !pod.definition.contains_key("version"));
    }
}
