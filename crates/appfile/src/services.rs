//! Expands `use`: connects each app to its backing services, and creates one app for each service.

mod declaration;
mod replicas;
mod scripts;
mod templates;

pub use declaration::Declaration;
pub use templates::Templates;

use super::diagnostic::Diagnostic;
use super::tree::{Data, Field, Node, insert_at};
use super::version::Version;
use std::collections::{BTreeMap, BTreeSet};
use templates::Template;
use wire::definition::{
    ENV_DEFAULTS, PASSWORD_SUFFIX, SECRETS_PER_APP_MAX, VariableValue, full_service_name, url_parts,
    url_variable_prefix,
};
use wire::settings::AppSettings;

/// Leaves room for the suffix of the password within a DNS label.
const NAME_BYTES_MAX: usize = 50;

/// Ends the name of the variable with the URL of the standbys.
const READ_URL_SUFFIX: &str = "_READ_URL";

/// Each service is a dependency, and an app can have this many.
const SERVICES_MAX: usize = 256;

/// Returns the keys of a `use` entry for each type, with and without replicas if it has them.
pub(super) fn all_declarations(templates: &Templates) -> Vec<String> {
    let mut declarations = Vec::new();
    for kind in templates.names() {
        declarations.push(format!("type: {kind}"));
        let replicas = templates.get(kind).and_then(|template| template.replicas.as_ref());
        declarations.extend(replicas.map(|_| format!("type: {kind}, replicas: 1")));
    }
    declarations
}

/// Rewrites each `NAME: TYPE:VERSION` in an app's `use` as a map, so that an override of another key keeps the type.
pub(super) fn normalize(app: &mut Node) {
    let Data::Map(fields) = &mut app.data else { return };
    let Some(Data::Map(entries)) = fields.iter_mut().find(|it| it.name == "use").map(|it| &mut it.node.data) else {
        return;
    };
    for Field { node, .. } in entries {
        let written = node.get("type").filter(|_| node.get("version").is_none()).unwrap_or(node);
        let (at, Some(text)) = (written.at, written.as_text()) else { continue };
        let (kind, version) = match text.split_once(':') {
            Some((kind, version)) => (kind, Node::text(at, version)),
            None if node.fields().is_some() => continue,
            // Null also removes the version of a type that this one overrides.
            None => (text, Node::new(at, Data::Null)),
        };
        let split = Node::map(node.at, [("type", Node::text(at, kind)), ("version", version)]);
        *node = node.clone().merged(split);
    }
}

/// The services that the apps of a file use.
pub(super) struct Services<'a> {
    templates: &'a Templates,
    declared: BTreeMap<String, Vec<(Declaration, &'a Template)>>,
}

impl<'a> Services<'a> {
    pub(super) const fn new(templates: &'a Templates) -> Self {
        Self { templates, declared: BTreeMap::new() }
    }

    /// Replaces `use` in the unexpanded app `id` with variables, secrets and dependencies.
    pub(super) fn connect(
        &mut self,
        app: &mut Node,
        id: &str,
        project: &str,
        version: Version,
        faults: &mut Vec<Diagnostic>,
    ) {
        normalize(app);
        let prefers_image = has_marathon_variables(app, version);
        let is_on_host = app.get("network").and_then(Node::as_text) == Some("host");
        let Data::Map(fields) = &mut app.data else { return };
        let Some(index) = fields.iter().position(|it| it.name == "use") else { return };
        let used = fields.remove(index).node;
        if used.fields().is_none() && !used.is_null() {
            let what = format!("`use` must be a map of services by name, but is {}", used.kind());
            faults.push(Diagnostic::new(used.at, what).hint("write `use: { db: postgres:17 }`"));
        }
        let entries: Vec<&Field> = used.fields().unwrap_or_default().iter().filter(|it| !it.node.is_null()).collect();
        if let Some(fault) = self.too_many(&entries) {
            return faults.push(fault);
        }
        let is_in_project = id.strip_prefix(project).is_some_and(|it| it.starts_with('/'));
        let group = if is_in_project { project } else { id.rsplit_once('/').map_or("", |it| it.0) };
        let mut parts = Vec::new();
        for entry in entries {
            let service = format!("{group}/{}", entry.name);
            let connected = check_name(entry).and_then(|()| {
                let (declaration, template) = Declaration::parse(entry, service.clone(), self.templates, faults)?;
                self.declared.entry(service.clone()).or_default().push((declaration, template));
                // The host network has no short names.
                let host = full_service_name(&service).filter(|_| is_on_host).unwrap_or_else(|| entry.name.clone());
                parts.extend(bind(fields, entry, &service, &host, template)?);
                Ok(())
            });
            faults.extend(connected.err());
        }
        // The app's own variables and the URLs take precedence.
        let (has_parts, mut added) = (!parts.is_empty(), BTreeSet::new());
        for (name, value) in parts {
            if insert_at(fields, value.at, &["env", &name], value) && !name.ends_with(READ_URL_SUFFIX) {
                added.insert(name);
            }
        }
        if has_parts && prefers_image {
            let names: Vec<String> = added.into_iter().collect();
            insert_at(fields, used.at, &["env", ENV_DEFAULTS], Node::text(used.at, names.join(" ")));
        }
    }

    /// Reports a `use` that exceeds an app's limit on dependencies or secrets, in terms of services.
    fn too_many(&self, entries: &[&Field]) -> Option<Diagnostic> {
        let has_password = |entry: &&&Field| {
            let kind = entry.node.get("type").and_then(Node::as_text);
            kind.and_then(|it| self.templates.get(it)).is_some_and(Template::has_password)
        };
        let with_password = entries.iter().filter(has_password).count();
        let limits = [(with_password, SECRETS_PER_APP_MAX, " with a password"), (entries.len(), SERVICES_MAX, "")];
        let (count, limit, which) = limits.into_iter().find(|(count, limit, _)| count > limit)?;
        let what = format!("the app uses {count} services{which}, but the limit is {limit}");
        Some(Diagnostic::new(entries[limit].at, what).hint("split it into several apps"))
    }

    /// Returns each service with its unexpanded app.
    pub(super) fn apps(self, faults: &mut Vec<Diagnostic>) -> Vec<(Declaration, Node)> {
        let mut apps = Vec::new();
        for all in self.declared.values() {
            let Some((main, template)) = all.iter().rev().max_by_key(|it| it.0.detail()) else { continue };
            let place = format!("line {}", main.at.line);
            faults.extend(all.iter().filter_map(|it| it.0.conflict_with(main, &place)));
            match main.app(template) {
                Ok(app) => apps.push((main.clone(), app)),
                Err(fault) => faults.push(fault),
            }
        }
        apps
    }
}

/// Returns whether an unexpanded app has `runtimeEnv: marathon`, as in the files that predate the parts of URLs.
fn has_marathon_variables(app: &Node, version: Version) -> bool {
    let label = || app.get("labels")?.get(AppSettings::DECLARED.runtime_env.label);
    app.get("runtimeEnv")
        .or_else(label)
        .and_then(Node::as_text)
        .map_or(version == Version::V1, |text| text == "marathon")
}

/// A service's name is also its host name.
fn check_name(entry: &Field) -> Result<(), Diagnostic> {
    let name = &entry.name;
    let is_valid = name.len() <= NAME_BYTES_MAX
        && name.starts_with(|it: char| it.is_ascii_lowercase())
        && !name.ends_with('-')
        && name.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-');
    let hint = format!("use up to {NAME_BYTES_MAX} lowercase letters, digits and dashes, starting with a letter");
    if is_valid { Ok(()) } else { Err(Diagnostic::new(entry.at, format!("invalid service name `{name}`")).hint(hint)) }
}

/// Gives an app the URL and password of a service, and a dependency on it. Returns the parts of the URL as variables.
fn bind(
    app: &mut Vec<Field>,
    entry: &Field,
    service: &str,
    host: &str,
    template: &Template,
) -> Result<Vec<(String, Node)>, Diagnostic> {
    let (at, secret) = (entry.at, format!("{}{PASSWORD_SUFFIX}", entry.name));
    let variable = match entry.node.get("variable") {
        None => template.variable.as_str(),
        Some(node) => node.as_text().filter(|it| !it.is_empty()).ok_or_else(|| {
            Diagnostic::new(node.at, "`variable` must be the name of an environment variable, such as CACHE_URL")
        })?,
    };
    let replicas = template.replicas.as_ref().filter(|_| entry.node.get("replicas").is_some_and(|it| !it.is_null()));
    let with_user = |url: &str| url.replace("{user}", &format!("${{secret.{secret}|user}}"));
    let fill =
        |url: &str| with_user(url).replace("{host}", host).replace("{password}", &format!("${{secret.{secret}|url}}"));
    let url = replicas.map_or(&template.url, |replicas| &replicas.url);
    if !insert_at(app, at, &["env", variable], Node::text(at, fill(url))) {
        let what = format!("`{}` sets {variable}, which `env` or another service also sets", entry.name);
        let hint = format!("delete {variable} from `env`, or give this service another name with `variable: NAME`");
        return Err(Diagnostic::new(at, what).hint(hint));
    }
    let source = Node::map(at, [("source", Node::text(at, format!("{service}{PASSWORD_SUFFIX}")))]);
    if template.has_password() && !insert_at(app, at, &["secrets", &secret], source) {
        let what = format!("`{}` adds the secret `{secret}`, which `secrets` also has", entry.name);
        return Err(Diagnostic::new(at, what).hint("remove it from `secrets`"));
    }
    insert_at(app, at, &["dependencies"], Node::list(at, Vec::new()));
    if let Some(Data::List(all)) = app.iter_mut().find(|it| it.name == "dependencies").map(|it| &mut it.node.data) {
        all.push(Node::text(at, service));
    }
    let parts = url
        .split_once("{host}")
        .map(|(before, after)| url_parts(variable, [&fill(before), host, &fill(after)], &secret));
    let node = |value| match value {
        VariableValue::Text(text) => Node::text(at, text),
        VariableValue::Secret(name) => Node::map(at, [("secret", Node::text(at, name))]),
    };
    let mut parts: Vec<_> = parts.into_iter().flatten().map(|(name, value)| (name, node(value))).collect();
    let read_only = format!("{}{READ_URL_SUFFIX}", url_variable_prefix(variable));
    parts.extend(replicas.map(|replicas| (read_only, Node::text(at, fill(&replicas.read_url)))));
    Ok(parts)
}

#[cfg(test)]
mod tests;
