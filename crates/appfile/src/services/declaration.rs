//! One entry of `use`, and the app that it creates from a template.

use super::replicas;
use super::templates::{Template, Templates};
use crate::diagnostic::{Diagnostic, Position};
use crate::expand::unknown_field;
use crate::names;
use crate::tree::{Data, Field, Node, insert_at};
use crate::units;
use serde_json::Value;
use wire::definition::{PASSWORD_SUFFIX, nearest};
use wire::settings::AppSettings;

/// What `{mem}` stands for if a service has no valid `mem`.
const DEFAULT_MEM_MIB: f64 = 128.0;

/// A service as one app declares it.
#[derive(Clone, Debug)]
pub struct Declaration {
    /// The ID of the service's app.
    pub id: String,
    /// The position of its name.
    pub at: Position,
    /// The settings that all its users must agree on.
    settings: Node,
}

impl Declaration {
    /// Parses a normalized entry. Returns it with its template.
    pub(super) fn parse<'a>(
        entry: &Field,
        id: String,
        templates: &'a Templates,
        faults: &mut Vec<Diagnostic>,
    ) -> Result<(Self, &'a Template), Diagnostic> {
        let known = names::SERVICE.names();
        let (mut settings, unknown): (Vec<Field>, Vec<Field>) =
            entry.node.fields().unwrap_or_default().iter().cloned().partition(|it| known.contains(&it.name.as_str()));
        faults.extend(unknown.iter().map(|it| unknown_field(it, &known)));
        settings.retain(|it| it.name != "variable" && !it.node.is_null());
        for it in &mut settings {
            let is_text = matches!(it.name.as_str(), "type" | "version" | "image" | "data" | "user");
            match it.node.as_written() {
                // `17` and `"17"` are the same version.
                Some(text) if is_text => it.node = Node::text(it.node.at, text),
                None if is_text => {
                    let what = format!("`{}` must be a string, but is {}", it.name, it.node.kind());
                    return Err(Diagnostic::new(it.node.at, what));
                }
                _ => {}
            }
        }
        let settings = Node::new(entry.at, Data::Map(settings));
        let Some((at, kind)) = settings.get("type").and_then(|it| Some((it.at, it.as_text()?))) else {
            let hint = format!("write `{0}: postgres:17` or `{0}: {{ type: postgres }}`", entry.name);
            return Err(Diagnostic::new(entry.at, format!("the service `{}` has no type", entry.name)).hint(hint));
        };
        let Some(template) = templates.get(kind) else {
            let types = templates.names();
            let hint = nearest(kind, &types)
                .map_or_else(|| format!("the types are {}", types.join(", ")), |it| format!("did you mean `{it}`?"));
            return Err(Diagnostic::new(at, format!("unknown service type `{kind}`")).hint(hint));
        };
        Ok((Self { id, at: entry.at, settings }, template))
    }

    /// The number of settings. Of several declarations, the one with the most defines the service.
    pub fn detail(&self) -> usize {
        self.settings.fields().unwrap_or_default().len()
    }

    /// Returns whether it sets nothing but the type and its version.
    pub fn has_only_type(&self) -> bool {
        self.settings.fields().unwrap_or_default().iter().all(|field| field.name == "type" || field.name == "version")
    }

    /// Returns the declared version.
    pub fn version(&self) -> Option<&str> {
        self.text("version")
    }

    /// Reports a setting that differs from `main`, the defining declaration, which is at `place`.
    pub fn conflict_with(&self, main: &Self, place: &str) -> Option<Diagnostic> {
        let theirs = |it: &Field| main.settings.get(&it.name).map(Node::to_json);
        let field = self.settings.fields()?.iter().find(|it| theirs(it) != Some(it.node.to_json()))?;
        let there = match theirs(field) {
            None => format!("does not set `{}`", field.name),
            Some(Value::String(text)) => format!("has `{}: {text}`", field.name),
            Some(value) => format!("has `{}: {value}`", field.name),
        };
        let what = format!("conflicting declarations of the service {}: the one at {place} {there}", self.id);
        Some(Diagnostic::new(field.node.at, what).hint("put all settings in one, and only the type in the others"))
    }

    fn text(&self, key: &str) -> Option<&str> {
        self.settings.get(key)?.as_text()
    }

    pub(super) fn kind(&self) -> &str {
        self.text("type").unwrap_or_default()
    }

    /// Returns the service's app, with short forms. What the template contributes has the position of the name.
    pub(super) fn app(&self, template: &Template) -> Result<Node, Diagnostic> {
        let (at, kind) = (self.at, self.kind());
        let version = self.text("version").unwrap_or(&template.version);
        let major = template.major_version(version).ok_or_else(|| {
            let what = format!("`{version}` is not a major version of {kind}, so an update could break the data");
            let at = self.settings.get("version").map_or(at, |it| it.at);
            Diagnostic::new(at, what).hint(format!("write a version such as `{kind}:{}`", template.version))
        })?;
        let image = self.text("image").unwrap_or(&template.image).replace("{version}", version);
        let mut own = vec![(vec!["image"], image)];
        if template.has_password() {
            own.push((vec!["secrets", "password", "source"], format!("{}{PASSWORD_SUFFIX}", self.id)));
        }
        let mut over = Vec::new();
        for (path, text) in own {
            insert_at(&mut over, at, &path, Node::text(at, text));
        }
        crate::settings::insert(&mut over, at, &AppSettings::DECLARED.backing_service, &format!("{kind}:{major}"));
        if let Some(connect) = &template.connect {
            crate::settings::insert(&mut over, at, &AppSettings::DECLARED.connect_command, connect);
        }
        for setting in self.settings.fields().unwrap_or_default() {
            if let Some(path) = self.destination(setting, template)? {
                insert_at(&mut over, setting.at, &path, setting.node.clone());
            }
        }
        let mut app = template.app.clone();
        if let Some(replicas) = replicas::requested(&self.settings, kind, &major, template.replicas.as_ref())? {
            crate::settings::insert(&mut over, at, &AppSettings::DECLARED.replica_command, &replicas.command);
            app = app.merged(replicas.app.clone());
        }
        move_to(&mut app, at);
        let mut app = app.merged(Node::new(at, Data::Map(over)));
        // An invalid size is reported once, for `mem` itself.
        let mebibytes = app.get("mem").and_then(|mem| units::mebibytes(mem).ok()?.as_f64()).filter(|mem| *mem >= 1.0);
        replace_text(&mut app, "{mem}", &format!("{}m", mebibytes.unwrap_or(DEFAULT_MEM_MIB).ceil()));
        Ok(app)
    }

    /// Returns where a setting goes in the app, or `None` if it has been used already.
    fn destination<'a>(&self, setting: &'a Field, template: &'a Template) -> Result<Option<Vec<&'a str>>, Diagnostic> {
        let volumes = template.app.get("volumes").and_then(Node::fields).unwrap_or_default();
        let volume = || {
            let volume = volumes.iter().find(|it| it.node.get("size").is_some());
            let what = format!("`{}` does not apply to {}, which stores no data", setting.name, self.kind());
            volume.map(|it| it.name.as_str()).ok_or_else(|| Diagnostic::new(setting.at, what).hint("remove it"))
        };
        Ok(Some(match setting.name.as_str() {
            "type" | "version" | "image" => return Ok(None),
            "replicas" => vec!["instances"],
            "size" => vec!["volumes", volume()?, "size"],
            "data" => volume().map(|_| vec!["data", "snapshot"])?,
            "anonymize" => volume().map(|_| vec!["data", "anonymize"])?,
            "backup" => volume().map(|_| vec!["backup"])?,
            "env" => {
                let Some(variables) = setting.node.fields() else {
                    let what =
                        format!("`env` must be a map of the service's variables, but is {}", setting.node.kind());
                    return Err(Diagnostic::new(setting.node.at, what).hint("`variable` names the app's variable"));
                };
                let is_fixed = |it: &&Field| template.app.get("env").is_some_and(|env| env.get(&it.name).is_some());
                if let Some(it) = variables.iter().find(is_fixed) {
                    let what =
                        format!("`{}` cannot be changed, because the {} template relies on it", it.name, self.kind());
                    return Err(Diagnostic::new(it.at, what).hint("remove it"));
                }
                vec!["env"]
            }
            name => vec![name],
        }))
    }
}

/// Replaces each string that equals `from`.
fn replace_text(node: &mut Node, from: &str, to: &str) {
    match &mut node.data {
        Data::Text(text) if text == from => to.clone_into(text),
        Data::List(items) => items.iter_mut().for_each(|item| replace_text(item, from, to)),
        Data::Map(fields) => fields.iter_mut().for_each(|field| replace_text(&mut field.node, from, to)),
        _ => {}
    }
}

/// Gives a tree from another file one position in this one.
fn move_to(node: &mut Node, at: Position) {
    node.at = at;
    match &mut node.data {
        Data::List(items) => items.iter_mut().for_each(|it| move_to(it, at)),
        Data::Map(fields) => {
            for field in fields {
                field.at = at;
                move_to(&mut field.node, at);
            }
        }
        _ => {}
    }
}
