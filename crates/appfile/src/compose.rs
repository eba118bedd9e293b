//! Converts a Compose file to an app file.
//!
//! | Module | Purpose |
//! |---|---|
//! | `yaml`, `scalar` | parse the text into a tree |
//! | `interpolate`, `dotenv`, `env_file`, `variables` | expand `${NAME:-x}` and read env files |
//! | `environment`, `secrets` | decide which values become secrets |
//! | `extend` | resolves `extends` |
//! | `service` | converts each key, with `build`, `process`, `privileges`, `network`, `ports`, `routes`, `health`, `mounts` and `deploy` |
//! | `relations`, `mentions`, `one_shot` | find out which services wait for or call each other, and which are jobs |
//! | `data_directories`, `project_files` | convert bind mounts and configs |
//! | `volumes_from`, `named_volumes` | decide which app owns each volume, and which apps share it |
//! | `log` | records the outcome for each key |
//! | `write` | writes the app file, with comments where the user must decide |
//!
//! This module does no I/O. It reads other files through a callback.

mod build;
mod data_directories;
mod deploy;
mod dotenv;
mod env_file;
mod environment;
mod expansion_limits;
mod extend;
mod forms;
mod health;
mod interpolate;
mod log;
mod mentions;
mod mounts;
mod named_volumes;
mod network;
mod one_shot;
mod ports;
mod privileges;
mod process;
mod project_files;
mod relations;
mod routes;
mod scalar;
mod secrets;
mod service;
mod variables;
mod volumes_from;
mod words;
mod write;
mod yaml;

pub use env_file::{EnvFile, EnvValue, is_confidential};
pub use forms::relative_path;
pub use log::{KeyOutcome, Remark};
pub use secrets::{Secret, SecretSource};

use crate::{Data, Diagnostic, Field, Node, Overrides, Position};
use dotenv::EnvFiles;
use expansion_limits::Budget;
use interpolate::interpolate;
use log::ImportLog;
use service::{AppBuilder, Project};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use variables::{Definitions, Lookup, Variable};
use write::ImportedApp;

/// The options and environment of an import.
pub struct ImportContext<'a> {
    /// The name of the Compose file.
    pub file: &'a str,
    /// Its directory, as an absolute path.
    pub dir: &'a Path,
    /// The directory of the app file, as an absolute path.
    pub output_dir: &'a Path,
    /// Overrides the project name.
    pub name: Option<&'a str>,
    /// The profiles to enable.
    pub profiles: &'a [String],
    /// Files to read instead of `.env`, each with its name for messages.
    pub env_files: &'a [(String, PathBuf)],
    /// Variables that always become secrets.
    pub secret_names: &'a [String],
    /// Variables from outside the Compose file whose values may be written to the app file.
    pub plain_names: &'a [String],
    /// The command that sets the project's secrets, for the comment at the top of the app file.
    pub import_command: &'a str,
    /// Looks up an environment variable. These override `.env`.
    pub var: &'a dyn Fn(&str) -> Option<String>,
    /// Reads a file by its absolute path.
    pub read: &'a dyn Fn(&Path) -> io::Result<Vec<u8>>,
    /// Reads a file or directory by its absolute path, as a deploy does for `files`.
    pub read_tree: &'a dyn Fn(&Path) -> io::Result<crate::files::Tree>,
}

/// The result of an import.
#[derive(Debug)]
pub struct Import {
    /// The app file.
    pub text: String,
    /// The group that holds the apps and their secrets.
    pub project: String,
    pub n_apps: usize,
    /// The outcome for each key, in file order.
    pub remarks: Vec<Remark>,
    /// Warnings about files other than the Compose file.
    pub warnings: Vec<String>,
    /// The variables whose values are in the app file in plain text and have no remark, by the file that defines them.
    pub copied: BTreeMap<String, BTreeSet<String>>,
    /// Required env files that do not exist.
    pub missing_env_files: BTreeSet<String>,
    /// The secrets that must be set before the first deployment.
    pub secrets: Vec<Secret>,
    /// Validation errors in the generated app file.
    pub diagnostics: Vec<Diagnostic>,
}

impl Import {
    /// Returns an error for each key of the Compose file that cannot work.
    pub fn blockers(&self) -> Vec<Diagnostic> {
        let blocked = self.remarks.iter().filter(|it| it.outcome == KeyOutcome::Blocked);
        blocked.map(|it| Diagnostic::new(it.at, format!("{}: {}", it.key, it.message))).collect()
    }
}

const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

/// Converts a Compose file to an app file.
///
/// # Errors
///
/// Fails if the file cannot be parsed.
pub fn import(text: &str, context: &ImportContext<'_>) -> Result<Import, Vec<Diagnostic>> {
    let (mut root, annotations) = yaml::parse(text).map_err(|fault| vec![fault])?;
    let (mut log, budget) = (ImportLog::default(), Budget::default());
    let environment = |name: &str| {
        let mut variable = Variable::new(name, &(context.var)(name)?, "the environment");
        variable.is_sensitive |= context.secret_names.contains(&variable.name);
        Some(variable)
    };
    let dotenv = read_dotenv(context, &environment, &budget, &mut log);
    let dotenv = dotenv.map_err(|message| vec![Diagnostic::new(Position::default(), message)])?;
    let outer = |name: &str| environment(name).or_else(|| dotenv.get(name).cloned());
    if let Some(files) = outer("COMPOSE_FILE").filter(|it| it.value != context.file) {
        log.warnings.insert(format!("COMPOSE_FILE in {} is ignored: only {} is read", files.origin, context.file));
    }
    let given_name = project_name(&root, context, &outer, &budget);
    let compose_name =
        given_name.to_lowercase().replace(|it: char| !it.is_ascii_alphanumeric() && !"_-".contains(it), "");
    let compose_name = compose_name.trim_start_matches(['_', '-']);
    let get = |name: &str| if name == PROJECT_NAME { Some(Variable::new(name, compose_name, "")) } else { outer(name) };

    let mut used = BTreeMap::new();
    interpolate_tree(&mut root, &get, &budget, &mut used, &mut log).map_err(|fault| vec![fault])?;
    let services = root.get("services").and_then(Node::fields).unwrap_or_default();
    if services.is_empty() {
        let hint = "a Compose file looks like `services: { web: { image: nginx } }`";
        return Err(vec![Diagnostic::new(root.at, "the file defines no services").hint(hint)]);
    }
    check_top_level(&root, &mut log);

    let resolver =
        extend::Resolver { services: forms::index(root.get("services")), annotations: &annotations, budget: &budget };
    let resolved = services.iter().map(|it| Ok((it, resolver.resolve(it, &mut log)?)));
    let mut wanted: Vec<(&Field, Node)> = resolved.collect::<Result<_, Diagnostic>>().map_err(|fault| vec![fault])?;
    let mut jobs = one_shot::declared(&wanted);
    let mut left = Vec::new();
    let from_variable = get("COMPOSE_PROFILES").map(|it| it.value).unwrap_or_default();
    let profiles = context.profiles.iter().map(String::as_str).chain(from_variable.split(',').map(str::trim)).collect();
    wanted.retain(|it| is_enabled(it, &profiles, &mut log, &mut left));
    data_directories::rewrite(&mut wanted, root.get("volumes"), context, &mut log);
    volumes_from::resolve(&mut wanted, &mut log);
    let mentions = mentions::Mentions::of(&wanted);
    let mut guessed_jobs = one_shot::guessed(&wanted, &mentions);
    guessed_jobs.retain(|service, _| jobs.insert(service.clone()));
    let project = Project {
        name: Some(forms::name(&given_name)).filter(|it| !it.is_empty()).unwrap_or_else(|| "app".to_owned()),
        compose_name,
        context,
        annotations: &annotations,
        declared: ["volumes", "secrets", "configs"].map(|kind| (kind, forms::index(root.get(kind)))).into(),
        services: wanted.iter().map(|it| it.0.name.as_str()).collect(),
        jobs,
        guessed_jobs,
        relations: relations::Relations::of(&wanted, &mut log),
        mentions,
        used: &used,
        get: &get,
        budget: &budget,
        secrets: RefCell::default(),
    };
    let (mut apps, mut mounts) = (Vec::new(), Vec::new());
    for (service, node) in &wanted {
        let AppBuilder { fields, comments, named_mounts, .. } = AppBuilder::read(service, node, &project, &mut log);
        if !log.faults.is_empty() {
            return Err(log.faults);
        }
        apps.push(ImportedApp { name: forms::name(&service.name), fields, comments });
        mounts.push(named_mounts);
    }
    named_volumes::share(&mut apps, &mounts, &mut log);
    let secrets = project.secrets.take().into_list();
    let import_command = (!secrets.is_empty()).then_some(context.import_command);
    let text = write::write(context.file, &project.name, &apps, import_command, &left);
    let (mut read, mut diagnostics) = crate::read(&text, &Overrides::default());
    let mut read_source = |source: &str| (context.read_tree)(&forms::normalize_path(&context.output_dir.join(source)));
    diagnostics.extend(crate::files::resolve(&mut read, &mut read_source));
    diagnostics.extend(read.iter().flat_map(crate::check));
    Ok(Import {
        text,
        project: project.name.clone(),
        n_apps: apps.len(),
        remarks: log.remarks(&root),
        warnings: log.warnings.into_iter().collect(),
        copied: log.copied,
        missing_env_files: log.missing_env_files,
        secrets,
        diagnostics,
    })
}

/// Reads the files that the user named, or else `.env` if it exists.
fn read_dotenv(
    around: &ImportContext<'_>,
    environment: Lookup<'_>,
    budget: &Budget,
    log: &mut ImportLog,
) -> Result<Definitions<Variable>, String> {
    let default = [(Path::new(around.file).with_file_name(".env").display().to_string(), around.dir.join(".env"))];
    let is_default = around.env_files.is_empty();
    let mut files = EnvFiles::new(environment, around.secret_names, budget);
    for (name, path) in if is_default { &default[..] } else { around.env_files } {
        match (around.read)(path) {
            Ok(bytes) => files.read(name, &bytes, false)?,
            // Python's virtual environments are often directories named `.env`.
            Err(err) if is_default && matches!(err.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory) => {}
            Err(err) => return Err(format!("cannot read {name}: {err}")),
        }
    }
    log.warnings.extend(files.warnings);
    Ok(files.variables)
}

/// Returns the first of `--name`, `COMPOSE_PROJECT_NAME`, the file's `name` and the directory's name.
fn project_name(root: &Node, around: &ImportContext<'_>, get: Lookup<'_>, budget: &Budget) -> String {
    // An error in `name` is reported when the whole file is interpolated.
    let in_file = root.get("name").and_then(Node::as_written).and_then(|it| interpolate(it, get, budget).ok());
    let names = [
        around.name.map(str::to_owned),
        get(PROJECT_NAME).map(|it| it.value),
        in_file.map(|it| it.text),
        forms::normalize_path(around.dir).file_name().map(|it| it.to_string_lossy().into_owned()),
    ];
    names.into_iter().flatten().find(|it| !it.is_empty()).unwrap_or_default()
}

/// Interpolates variables in all strings, and records where each is used.
fn interpolate_tree(
    node: &mut Node,
    get: Lookup<'_>,
    budget: &Budget,
    used: &mut BTreeMap<Position, Vec<Variable>>,
    log: &mut ImportLog,
) -> Result<(), Diagnostic> {
    let at = node.at;
    match &mut node.data {
        Data::Text(text) if text.contains('$') => {
            let result = interpolate(text, get, budget).map_err(|message| Diagnostic::new(at, message))?;
            for name in &result.unset {
                log.differs(at, format!("`{name}` is not set, so it expands to an empty string"));
            }
            *text = result.text;
            used.insert(at, result.used);
            Ok(())
        }
        Data::List(items) => items.iter_mut().try_for_each(|it| interpolate_tree(it, get, budget, used, log)),
        Data::Map(fields) => {
            fields.iter_mut().try_for_each(|it| interpolate_tree(&mut it.node, get, budget, used, log))
        }
        _ => Ok(()),
    }
}

/// Handles the top-level keys.
fn check_top_level(root: &Node, log: &mut ImportLog) {
    for key in root.fields().unwrap_or_default() {
        let inside = || key.node.fields().unwrap_or_default().iter();
        match key.name.as_str() {
            name if name.starts_with("x-") => {}
            "include" => log.blocked(key.at, "merge the files with `docker compose config` and import the result"),
            "models" => log.blocked(key.at, "run the model as a separate app and pass its address in `env`"),
            "name" | "services" | "version" | "secrets" | "configs" => log.imported(key),
            "networks" => {
                log.imported(key);
                for it in inside().filter(|it| it.node.fields().is_some_and(|it| !it.is_empty())) {
                    let what = "the apps need no network of their own; to use an existing Docker network, \
                         put its name in `network`";
                    log.differs(it.at, what);
                }
            }
            "volumes" => {
                log.imported(key);
                named_volumes::check_declarations(&key.node, log);
            }
            _ => log.skipped(key.at, "not a Compose key"),
        }
    }
}

/// Returns whether a service becomes an app, and logs the reason if not.
fn is_enabled(
    (service, node): &(&Field, Node),
    chosen: &BTreeSet<&str>,
    log: &mut ImportLog,
    left: &mut Vec<String>,
) -> bool {
    let profiles: BTreeSet<String> = node.get("profiles").map(forms::texts).unwrap_or_default().into_iter().collect();
    let chosen = |it: &str| chosen.contains(it);
    let why = if node.fields().is_none() {
        "a service must be a map".to_owned()
    } else if !profiles.is_empty() && !chosen("*") && !profiles.iter().any(|it| chosen(it)) {
        let names: Vec<&str> = profiles.iter().map(String::as_str).collect();
        let first = crate::text::shell_word(names[0]);
        format!("it belongs to the profile {}; use `--profile {first}` to import it", names.join(" or "))
    } else {
        return true;
    };
    left.push(format!("`{}` was skipped: {why}.", service.name));
    log.skipped(service.at, why);
    false
}

#[cfg(test)]
mod differential_tests;
#[cfg(test)]
mod project_files_tests;
#[cfg(test)]
mod tests;
