//! `ekiden app update`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Wait};
use crate::error::{Error, Kind, Result};
use crate::manifest::file::{self, Strictness};
use crate::text;
use clap::Args;
use serde_json::{Map, Value};

/// Fields that are strings even if the value looks like a number.
const STRING_FIELDS: [&str; 6] = ["cmd", "user", "version", "killSelection", "executor", "role"];

/// Update an app with key=value pairs or from a file.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Update {
    /// The app, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(in crate::commands) id: String,
    /// The fields to set
    #[arg(value_name = "KEY=VALUE")]
    properties: Vec<String>,
    /// A YAML or JSON file with the Marathon fields to change; `-` reads stdin, the default without KEY=VALUE
    #[arg(short, long, conflicts_with = "properties")]
    file: Option<String>,
    #[command(flatten)]
    care: Strictness,
    /// Override a running deployment
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
Keys are paths in the app's definition: cpus=0.5 instances=3 env.FOO=bar healthChecks.0.path=/ok image=web:2. Values \
are parsed as JSON if possible, and as strings otherwise. null removes an entry.";

impl Update {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (body, sources) = if self.properties.is_empty() {
            let source = file::changes(session, self.file.as_deref())?;
            (source.body(), vec![source])
        } else {
            (self.apply_assignments(session).await?, Vec::new())
        };
        let refine = |it: Request| self.care.apply_to(it.with_flag("force", self.force));
        let put = change::put(session, &self.id, body, "updated", refine).await;
        let accepted = put.map_err(|err| file::locate_errors(err, &sources))?;
        change::finish(session, vec![accepted], &self.wait).await
    }

    async fn apply_assignments(&self, session: &Session<'_>) -> Result<String> {
        let (_, now) = session.request::<Value>(Request::get(super::path(&self.id))).await?;
        apply_assignments(&self.properties, &now["app"])
    }
}

/// Applies the assignments to the current values, because the API replaces top-level fields whole.
pub(crate) fn apply_assignments(properties: &[String], now: &Value) -> Result<String> {
    let assignments = properties.iter().map(|it| Assignment::parse(it)).collect::<Result<Vec<_>>>()?;
    let mut changed = Map::new();
    for it in &assignments {
        let top = it.path[0].clone();
        let field = changed.entry(&top).or_insert_with(|| now.get(&top).cloned().unwrap_or_default());
        it.assign(field)?;
    }
    Ok(Value::Object(changed).to_string())
}

/// A `key=value` argument.
struct Assignment {
    typed: String,
    path: Vec<String>,
    value: Value,
}

impl Assignment {
    fn parse(typed: &str) -> Result<Self> {
        let wrong = |why: &str| {
            Error::new(Kind::Usage, format!("`{typed}` {why}")).hint("use a form such as cpus=0.5 or env.FOO=bar")
        };
        let (key, value) = typed.split_once('=').ok_or_else(|| wrong("is not of the form KEY=VALUE"))?;
        let key = if key == "image" { "container.docker.image" } else { key };
        // Variable and label names may contain dots.
        let path: Vec<String> = match key.split_once('.') {
            Some((map @ ("env" | "labels"), name)) => vec![map.to_owned(), name.to_owned()],
            _ => key.split('.').map(str::to_owned).collect(),
        };
        if path.iter().any(String::is_empty) {
            return Err(wrong("has an empty key"));
        }
        let is_text = path.len() == 2 && matches!(path[0].as_str(), "env" | "labels") || STRING_FIELDS.contains(&key);
        let read: Option<Value> = serde_json::from_str(value).ok();
        let value = match read {
            Some(it @ (Value::String(_) | Value::Null | Value::Object(_))) if is_text => it,
            Some(it) if !is_text => it,
            _ => Value::String(value.to_owned()),
        };
        Ok(Self { typed: typed.to_owned(), path, value })
    }

    /// Sets the value within its top-level field.
    fn assign(&self, field: &mut Value) -> Result<()> {
        let mut at = field;
        for (n, name) in self.path.iter().enumerate().skip(1) {
            let is_last = n + 1 == self.path.len();
            if let Value::Array(items) = at {
                let length = items.len();
                let item = name.parse().ok().and_then(|it: usize| items.get_mut(it));
                at =
                    item.ok_or_else(|| self.path_error(name, &format!("the list has {length} items, indexed from 0")))?;
                continue;
            }
            if at.is_null() {
                *at = Value::Object(Map::new());
            }
            let Value::Object(fields) = at else {
                return Err(self.path_error(name, "its parent is not an object"));
            };
            if is_last && self.value.is_null() {
                fields.shift_remove(name);
                return Ok(());
            }
            at = fields.entry(name).or_insert(Value::Null);
        }
        *at = self.value.clone();
        Ok(())
    }

    fn path_error(&self, name: &str, why: &str) -> Error {
        Error::new(Kind::Usage, format!("`{}`: cannot set `{name}`: {why}", text::line(&self.typed)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn check(typed: &str, mut field: Value, expect: Result<Value, &str>) {
        let done = Assignment::parse(typed).and_then(|it| it.assign(&mut field)).map(|()| field);
        match (done, expect) {
            (Ok(done), Ok(expect)) => assert_eq!(done, expect, "{typed}"),
            (Err(err), Err(expect)) => assert!(err.message.contains(expect), "{typed}: {}", err.message),
            (done, _) => panic!("{typed}: {done:?}"),
        }
    }

    #[test]
    fn assignment_changes_only_its_path() {
        check("cpus=0.5", json!(1), Ok(json!(0.5)));
        check("env.FOO=5", json!({"A": "b"}), Ok(json!({"A": "b", "FOO": "5"})));
        check("env.FOO=", json!(null), Ok(json!({"FOO": ""})));
        check("env.A=null", json!({"A": "b"}), Ok(json!({})));
        check("labels.traefik.enable=true", json!({}), Ok(json!({"traefik.enable": "true"})));
        check("image=web:2", json!({"docker": {"image": "web:1"}}), Ok(json!({"docker": {"image": "web:2"}})));
        check("healthChecks.1.path=/ok", json!([{}, {"path": "/"}]), Ok(json!([{}, {"path": "/ok"}])));
        check("args=[\"-v\"]", json!(null), Ok(json!(["-v"])));
        check("cmd=5", json!("x"), Ok(json!("5")));
        check("user=nobody", json!(null), Ok(json!("nobody")));
    }

    #[test]
    fn rejects_invalid_assignments() {
        check("cpus", json!(1), Err("is not of the form KEY=VALUE"));
        check("=1", json!(1), Err("empty key"));
        check("env.=1", json!(1), Err("empty key"));
        check("healthChecks.1.path=/ok", json!([{}]), Err("the list has 1"));
        check("cpus.x=1", json!(1), Err("not an object"));
    }
}
