//! Parses `POST /v3/apply`: a deploy request with the secrets, policies and files of a directory.

use super::deploy::{DeployRequest, deploy_fields};
use super::duplicates::Seen;
use super::read::Object;
use super::{Problems, Warning, run_policy, secret};
use model::{Directory, ObjectId, ObjectKind, PathId, Plaintext, RunPolicy, SourceFile};
use serde_json::{Map, Value};

/// The part of an apply request that a deploy request does not have.
#[derive(Clone, Debug, Default)]
pub struct DirectoryRequest {
    pub directory: Directory,
    /// The secrets. Paths are unique.
    pub secrets: Vec<(PathId, Plaintext)>,
    /// The policies. Paths are unique.
    pub policies: Vec<(PathId, RunPolicy)>,
    /// The files, each with the objects that it defines.
    pub files: Vec<(SourceFile, Vec<ObjectId>)>,
    /// Whether to remove the objects that the directory created and no longer defines.
    pub prune: bool,
    /// Whether pruning may remove apps that have volumes.
    pub destroy_data: bool,
    /// Whether to take ownership of existing objects.
    pub adopt: bool,
    /// The other environments whose objects may be changed.
    pub override_environments: Vec<String>,
}

const KNOWN: &[&str] =
    &["directory", "secrets", "policies", "files", "prune", "destroyData", "adopt", "overrideEnvironments"];

/// Limit for the names of directories and files, which are stored with every object.
const NAME_BYTES_MAX: usize = 512;

/// Parses an apply request. Errors never include any part of a secret's value.
///
/// # Errors
/// Returns all validation errors except those in app definitions, which are parsed later against the cluster state.
pub fn apply_request(body: &Map<String, Value>) -> Result<((DeployRequest, DirectoryRequest), Vec<Warning>), Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    let deploy = deploy_fields(&mut problems, &object, KNOWN);
    let name = object.required_text(&mut problems, "directory");
    if name.is_some_and(str::is_empty) {
        problems.invalid("/directory", "must not be empty");
    }
    let name = checked_name(&mut problems, "/directory", name);
    let request = DirectoryRequest {
        directory: Directory { name, environment: deploy.options.provenance.environment.clone() },
        secrets: items(&mut problems, &object, "secrets", secret_value),
        policies: items(&mut problems, &object, "policies", |_, fields| run_policy(&fields)),
        files: files(&mut problems, &object),
        prune: object.boolean(&mut problems, "prune").unwrap_or(false),
        destroy_data: object.boolean(&mut problems, "destroyData").unwrap_or(false),
        adopt: object.boolean(&mut problems, "adopt").unwrap_or(false),
        override_environments: override_environments(&mut problems, &object),
    };
    if problems.is_empty() && deploy.apps.is_empty() && request.secrets.is_empty() && request.policies.is_empty() {
        problems.invalid("/", "must contain at least one app, secret or policy");
    }
    problems.into_result((deploy, request))
}

fn override_environments(problems: &mut Problems, object: &Object) -> Vec<String> {
    let names = object.texts(problems, "overrideEnvironments").unwrap_or_default();
    names.iter().map(|name| checked_name(problems, "/overrideEnvironments", Some(name))).collect()
}

fn secret_value(path: &PathId, mut fields: Map<String, Value>) -> Result<Plaintext, Problems> {
    let mut problems = Problems::default();
    fields.remove("path");
    let has_restart = fields.contains_key("restart");
    match secret(&fields)?.value {
        _ if path.is_root() => problems.invalid("/path", "must name a secret, such as 'pay/db-password'"),
        _ if has_restart => problems.invalid("/restart", "is not allowed: a changed secret always restarts its apps"),
        None => problems.invalid("/generate", "is not allowed: every apply would generate another value"),
        Some(value) => return Ok(value),
    }
    Err(problems)
}

/// Parses a list of objects that each have a unique `path`.
fn items<T>(
    problems: &mut Problems,
    object: &Object,
    name: &str,
    parse: impl Fn(&PathId, Map<String, Value>) -> Result<T, Problems>,
) -> Vec<(PathId, T)> {
    let (mut all, mut seen) = (Vec::new(), Seen::new());
    for item in object.objects(problems, name).unwrap_or_default() {
        let Some(path) = item.required_text(problems, "path").and_then(|it| path(problems, &item.at("path"), it))
        else {
            continue;
        };
        if !seen.is_new(path.clone()) {
            problems.invalid(&item.at("path"), format!("'{path}' is specified twice"));
        }
        match parse(&path, item.map().clone()) {
            Ok(parsed) => all.push((path, parsed)),
            Err(part) => problems.merge_nested(item.path(), part),
        }
    }
    all
}

fn files(problems: &mut Problems, object: &Object) -> Vec<(SourceFile, Vec<ObjectId>)> {
    let mut files = Vec::new();
    for item in object.objects(problems, "files").unwrap_or_default() {
        item.check_known(problems, &["name", "project", "apps", "secrets", "policies"]);
        let name = item.required_text(problems, "name");
        let name = checked_name(problems, &item.at("name"), name);
        // An invalid path matches no object, and is reported where its object is defined.
        let project = item.text(problems, "project").and_then(|it| PathId::parse(it).ok());
        let mut objects = Vec::new();
        for (field, kind) in
            [("apps", ObjectKind::App), ("secrets", ObjectKind::Secret), ("policies", ObjectKind::Policy)]
        {
            let paths = item.texts(problems, field).unwrap_or_default();
            objects.extend(paths.iter().filter_map(|it| Some(ObjectId { kind, path: PathId::parse(it).ok()? })));
        }
        files.push((SourceFile { name, project }, objects));
    }
    files
}

fn checked_name(problems: &mut Problems, at: &str, name: Option<&str>) -> String {
    let name = name.unwrap_or_default();
    if name.len() > NAME_BYTES_MAX {
        problems.invalid(at, format!("is too long: {} bytes, but the limit is {NAME_BYTES_MAX}", name.len()));
    }
    name.to_owned()
}

fn path(problems: &mut Problems, at: &str, text: &str) -> Option<PathId> {
    PathId::parse(text).inspect_err(|error| problems.invalid(at, error.to_string())).ok()
}
