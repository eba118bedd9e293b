//! A service's `environment` and `env_file`, and the secrets among them.

use super::dotenv::EnvFiles;
use super::forms::{boolean, items, name};
use super::secrets::SecretSource;
use super::service::AppBuilder;
use super::variables::{Definitions, Variable, is_sensitive};
use crate::{Diagnostic, Field, Node, Position};
use serde_json::{Map, Value, json};
use std::io::ErrorKind;

/// A variable of the container.
struct Entry {
    name: String,
    at: Position,
    value: String,
    /// The outside variables that the value is made of. Empty for a value that is written in the Compose file.
    parts: Vec<Variable>,
}

impl Entry {
    fn of(variable: Variable, at: Position) -> Self {
        Self { name: variable.name.clone(), at, value: variable.value.clone(), parts: vec![variable] }
    }

    fn is_sensitive(&self) -> bool {
        is_sensitive(&self.name, &self.value) || self.parts.iter().any(|it| it.is_sensitive)
    }
}

/// Keys whose values are never copied to the app file, or that [`AppBuilder::environment`] handles.
const NOT_COPIED: [&str; 5] = ["annotations", "build", "develop", "env_file", "environment"];

/// Keys whose values are strings, so that `1.10` and `1.1` differ.
const STRINGS: [&str; 7] = ["command", "entrypoint", "environment", "image", "labels", "logging", "user"];

impl AppBuilder<'_> {
    /// Writes `env`. Values from outside the Compose file become secrets, unless the user has named them as plain.
    pub(super) fn environment(&mut self, service: &Node) {
        let mut inline = Definitions::new();
        for field in service.get("environment").map(|it| self.strings("environment", it)).unwrap_or_default() {
            inline.set(&field.name, (field.name.clone(), self.inline_entry(&field)));
        }
        let mut entries = Definitions::new();
        for entry in service.get("env_file").map(|it| self.env_files(it, &inline)).unwrap_or_default() {
            entries.set(&entry.name.clone(), Some(entry));
        }
        // A name without a value also hides the variable of an env file.
        for (name, entry) in inline.into_entries() {
            entries.set(&name, entry);
        }
        let mut env = Map::new();
        for entry in entries.into_entries().into_iter().flatten() {
            let value = self.env_value(&entry);
            env.insert(entry.name, value);
        }
        if !env.is_empty() {
            self.put("env", Value::Object(env));
        }
    }

    fn inline_entry(&mut self, field: &Field) -> Option<Entry> {
        if let Some(value) = field.node.as_written() {
            let parts = self.project.used.get(&field.node.at).cloned().unwrap_or_default();
            return Some(Entry { name: field.name.clone(), at: field.at, value: value.to_owned(), parts });
        }
        let Some(variable) = (self.project.get)(&field.name) else {
            self.log.differs(field.at, format!("`{}` is not set, so it is not passed to the app", field.name));
            return None;
        };
        if let Err(message) = self.project.budget.spend(0, variable.value.len()) {
            self.log.faults.push(Diagnostic::new(field.at, message));
            return None;
        }
        Some(Entry::of(variable, field.at))
    }

    fn env_files(&mut self, node: &Node, inline: &Definitions<(String, Option<Entry>)>) -> Vec<Entry> {
        let project = self.project;
        // Values in an env file can refer to the project's variables, then to the service's `environment`.
        let lookup = |name: &str| {
            (project.get)(name).or_else(|| {
                let entry = inline.get(name)?.1.as_ref()?;
                let is_sensitive = entry.is_sensitive();
                Some(Variable { is_sensitive, ..Variable::new(name, &entry.value, project.context.file) })
            })
        };
        let mut files = EnvFiles::new(&lookup, project.context.secret_names, project.budget);
        for item in items(node) {
            let path = item.get("path").unwrap_or(&item).as_written().unwrap_or_default();
            let is_raw = item.get("format").and_then(Node::as_written) == Some("raw");
            let is_required = item.get("required").and_then(boolean) != Some(false);
            let result = match (project.context.read)(&project.path(path)) {
                Ok(bytes) => files.read(path, &bytes, is_raw),
                Err(err) if err.kind() != ErrorKind::NotFound => Err(format!("cannot read {path}: {err}")),
                Err(_) if is_required => {
                    let key = Field { name: "env_file".to_owned(), at: item.at, node: item.clone() };
                    self.block(
                        &key,
                        format!("{path} does not exist; create it and import again, or add its variables to `env`"),
                    );
                    self.log.missing_env_files.insert(path.to_owned());
                    Ok(())
                }
                Err(_) => Ok(()),
            };
            if let Err(message) = result {
                self.log.faults.push(Diagnostic::new(item.at, message));
                break;
            }
        }
        self.log.warnings.extend(files.warnings);
        files.variables.into_entries().into_iter().map(|it| Entry::of(it, node.at)).collect()
    }

    fn env_value(&mut self, entry: &Entry) -> Value {
        let Entry { name: variable, value, parts, .. } = entry;
        let is_requested = self.project.context.secret_names.contains(variable);
        if value.is_empty() {
            return json!("");
        }
        let plain = self.project.context.plain_names;
        let is_private = |part: &Variable| !part.origin.is_empty() && !plain.contains(&part.name);
        let is_secret = parts.iter().any(is_private) || (entry.is_sensitive() && !parts.is_empty());
        if is_requested || (is_secret && !plain.contains(variable)) {
            // A value that is exactly one variable is named after it, so that services share the secret.
            let wanted = match &parts[..] {
                [only] if only.value == *value => &only.name,
                _ => variable,
            };
            let description = format!("variable {wanted}");
            return json!({ "secret": self.secret(wanted, SecretSource::Text(value.clone()), description) });
        }
        if entry.is_sensitive()
            && parts.is_empty()
            && !matches!(&*value.to_ascii_lowercase(), "true" | "false" | "yes" | "no")
        {
            let message = format!(
                "`{variable}` is in plain text, as in the Compose file; `--secret {}` makes it the secret {}/{}",
                crate::text::shell_word(variable),
                self.project.name,
                name(variable)
            );
            self.flag_for_review(entry.at, "env", message);
        }
        for part in parts {
            self.log.copied(part);
        }
        json!(value)
    }

    /// Adds a project secret to the app and returns its name.
    pub(super) fn secret(&mut self, wanted: &str, source: SecretSource, description: String) -> String {
        let name = self.project.secrets.borrow_mut().add(wanted, self.service, source, description);
        let path = format!("{}/{name}", self.project.name);
        self.fields.entry("secrets").or_insert_with(|| json!({}))[&name] = json!({ "source": path });
        name
    }

    /// Reports the outside values that a key copies to the app file, and the scalars that YAML has changed.
    pub(super) fn report_values(&mut self, key: &str, node: &Node) {
        let project = self.project;
        if let Some(surprise) = project.annotations.surprises.get(&node.at).filter(|_| STRINGS.contains(&key)) {
            self.log.differs(node.at, surprise);
        }
        for variable in project.used.get(&node.at).filter(|_| !NOT_COPIED.contains(&key)).into_iter().flatten() {
            if variable.is_sensitive {
                let message = format!(
                    "the value of `{}` from {} is copied to `{key}` in plain text; only variables and files can be secrets, so \
                     replace it before you commit the app file",
                    variable.name, variable.origin
                );
                self.flag_for_review(node.at, "", message);
            } else {
                self.log.copied(variable);
            }
        }
        for child in node.fields().unwrap_or_default().iter().map(|it| &it.node).chain(super::forms::list(node)) {
            self.report_values(key, child);
        }
    }
}
