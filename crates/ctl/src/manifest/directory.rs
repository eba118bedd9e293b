//! Reads a directory of app files, policy files and encrypted secrets into a request for `POST /v3/apply`.
//!
//! | Module | Purpose |
//! |---|---|
//! | `scan` | finds the files, and tells them from unrelated ones |
//! | `limits` | rejects a directory that is too large to read |
//! | `lookalikes` | tells files with a mistake from unrelated ones |
//! | `environments` | finds misspelled environment names |
//! | `name` | names the directory for the cluster |
//! | `policies` | reads policy files |

mod environments;
mod limits;
mod lookalikes;
mod name;
mod policies;
mod scan;

pub(crate) use environments::is_similar;
pub(crate) use scan::{app_environments, secrets_files};

use super::deploy_request::{DeployOptions, PreparedDeploy};
use super::encrypted_secrets;
use super::file::{self, AppFileOptions, Source};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use scan::{Content, Entry, Listing};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use wire::codes::Code;
use wire::v3::DroppedObject;

/// The option that identifies a directory.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct DirectoryName {
    /// The name under which the cluster tracks the directory [default: its Git remote and path, or its host and path]
    #[arg(id = "directory_name", long = "name", value_name = "NAME")]
    pub(crate) given: Option<String>,
}

/// The options that `apply` and `plan DIR` share.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct DirectoryOptions {
    #[command(flatten)]
    name: DirectoryName,
    /// Remove the apps, secrets and policies that the directory created and no longer defines
    #[arg(long)]
    prune: bool,
    /// With --prune, also remove apps that have volumes
    #[arg(long, requires = "prune")]
    destroy_data: bool,
    /// Take over the objects that already exist, so that --prune can remove them later
    #[arg(long)]
    adopt: bool,
    /// Allow changes to the apps, secrets and policies of this other environment; repeatable
    #[arg(long, value_name = "NAME")]
    override_env: Vec<String>,
}

/// An apply request and the files that it came from. It has no `Debug`, because it holds secret values.
pub(crate) struct PreparedApply {
    /// The request, with the directory's fields in its body.
    pub(crate) deploy: PreparedDeploy,
    /// The files that were read, by their paths within the directory.
    pub(crate) files: Vec<String>,
    dir: String,
    skipped: Vec<String>,
    env: Option<String>,
    /// The environments whose secrets files were not read.
    unread_secrets: BTreeSet<String>,
}

impl DirectoryName {
    /// Returns the name of the directory `dir`.
    pub(crate) fn of(&self, session: &Session<'_>, dir: &str) -> Result<String> {
        let path = session.path(dir).canonicalize().map_err(|err| file::unreadable(dir, &err))?;
        if !path.is_dir() {
            let hint = "pass the directory that contains it, or use `ekiden deploy` for single files";
            return Err(Error::new(Kind::Usage, format!("{dir} is not a directory")).hint(hint));
        }
        Ok(self.given.clone().unwrap_or_else(|| name::detect(session, &path)))
    }
}

impl DirectoryOptions {
    /// Returns whether any option is given.
    pub(crate) const fn is_set(&self) -> bool {
        self.name.given.is_some() || self.prune || self.adopt || !self.override_env.is_empty()
    }

    /// Reads the directory and builds the request. Any error in any of its files fails the whole request.
    pub(crate) fn read(&self, session: &mut Session<'_>, dir: &str, options: &DeployOptions) -> Result<PreparedApply> {
        let name = self.name.of(session, dir)?;
        let env = options.reading.env.as_deref();
        let listing = scan::scan(session, dir, env)?;
        let unused_values = environments::check(dir, &listing, env)?;
        let known = environments::names(&listing);
        let Listing { entries, skipped, warnings, other_secrets } = listing;
        for warning in warnings.iter().chain(&unused_values) {
            session.note_toned("warning: ", Tone::Busy, warning);
        }
        check_not_empty(dir, &entries, env, &known)?;
        let app_files: Vec<&Entry> = entries.iter().filter(|it| matches!(it.content, Content::Apps { .. })).collect();
        let sources = read_apps(
            session,
            &app_files,
            &AppFileOptions { root: Some(session.path(dir)), ..options.reading.clone() },
        )?;
        let mut deploy = options.prepare(session, sources)?;
        let mut files: BTreeMap<&str, Value> =
            entries.iter().map(|it| (&*it.name, json!({ "name": it.name }))).collect();
        let mut describe = |entry: &Entry, field: &str, value: Value| {
            if let Some(file) = files.get_mut(&*entry.name) {
                file[field] = value;
            }
        };
        for (entry, source) in app_files.iter().zip(&deploy.sources) {
            describe(entry, "apps", source.apps().iter().map(|it| it.id.as_str()).collect());
            if let Content::Apps { project: Some(project) } = &entry.content {
                describe(entry, "project", project.as_str().into());
            }
        }
        let policies = read_objects(&entries, |entry| match &entry.content {
            Content::Policies { text, root } => policies::read(&entry.shown, text, root, env),
            _ => Ok(Vec::new()),
        })?;
        let secrets = read_objects(&entries, |entry| match entry.content {
            Content::Secrets { .. } => read_secrets(session, &entry.shown),
            _ => Ok(Vec::new()),
        })?;
        for (field, objects) in [("policies", policies), ("secrets", secrets)] {
            let mut by_file: BTreeMap<usize, Vec<&str>> = BTreeMap::new();
            for (path, (n, _)) in &objects {
                by_file.entry(*n).or_default().push(path);
            }
            for (n, paths) in by_file {
                describe(&entries[n], field, paths.into());
            }
            deploy.body.insert(field.to_owned(), objects.into_values().map(|it| it.1).collect());
        }
        deploy.body.insert("directory".to_owned(), name.into());
        deploy.body.insert("files".to_owned(), files.into_values().collect());
        for (field, is_set) in [("prune", self.prune), ("destroyData", self.destroy_data), ("adopt", self.adopt)] {
            deploy.body.insert(field.to_owned(), is_set.into());
        }
        if !self.override_env.is_empty() {
            deploy.body.insert("overrideEnvironments".to_owned(), json!(self.override_env));
        }
        Ok(PreparedApply {
            deploy,
            files: entries.into_iter().map(|it| it.name).collect(),
            dir: dir.to_owned(),
            skipped,
            env: env.map(str::to_owned),
            unread_secrets: other_secrets
                .iter()
                .filter_map(|name| encrypted_secrets::environment_of(name))
                .map(str::to_owned)
                .collect(),
        })
    }
}

impl PreparedApply {
    /// Returns the request's body.
    pub(crate) fn body(&self) -> String {
        serde_json::to_string(&self.deploy.body).unwrap_or_default()
    }

    /// Maps validation errors to positions in the files, or to the secret that they concern.
    pub(crate) fn locate_errors(&self, err: Error) -> Error {
        let secret = |(path, message): &(String, String)| {
            let n: usize = path.strip_prefix("/secrets(")?.split_once(')')?.0.parse().ok()?;
            Some(format!("secret {}: {message}", self.deploy.body.get("secrets")?[n]["path"].as_str()?))
        };
        match err.violations.iter().find_map(secret) {
            Some(message) => Error::new(Kind::Invalid, message).hint("change it with `ekiden secret edit`"),
            None if err.code.as_deref() == Some(Code::SecretMissing.name()) => self.explain_missing_secret(err),
            None => self.deploy.locate_errors(err),
        }
    }

    fn explain_missing_secret(&self, err: Error) -> Error {
        let option = self.env.as_ref().map(|env| format!(" --env {}", text::shell_word(env))).unwrap_or_default();
        let mut hint =
            format!("add it to the directory with `ekiden secret edit {}{option}`", text::shell_path(&self.dir));
        if self.env.is_none() && !self.unread_secrets.is_empty() {
            let names = self.unread_secrets.iter().map(String::as_str).collect::<Vec<_>>().join(" or ");
            hint = format!("pass `--env` if the secrets file of {names} has it; otherwise {hint}");
        }
        // The server's own advice would set the secret outside the directory.
        let message = err.message.split_once(": create it").map_or(&*err.message, |(problem, _)| problem).into();
        Error { message, ..err }.hint(hint)
    }

    /// Fails if a dropped object comes from a file that still exists but was skipped, because that file is damaged.
    pub(crate) fn check_dropped(&self, dropped: &[DroppedObject]) -> Result<()> {
        let is_skipped =
            |it: &&DroppedObject| self.skipped.iter().any(|skipped| Path::new(&it.file).starts_with(skipped));
        let Some(DroppedObject { kind, path, file, .. }) = dropped.iter().find(is_skipped) else { return Ok(()) };
        let (now, hint) = if self.skipped.contains(file) {
            ("is now empty, damaged or unreadable", "fix the file, or delete it if you no longer need what it defined")
        } else {
            (
                "its directory is now a link or unreadable",
                "restore the directory, or remove it if you no longer need it",
            )
        };
        let file = scan::shown_path(&self.dir, file);
        let what = format!("{file} defined the {kind} {path}, but {now}; nothing was changed");
        Err(Error::new(Kind::Invalid, what).hint(hint))
    }
}

/// Returns the environments that the files below `dir` have values for, or none if they cannot be read.
pub(crate) fn known_environments(session: &Session<'_>, dir: &str) -> Vec<String> {
    scan::scan(session, dir, None).map(|listing| environments::names(&listing)).unwrap_or_default()
}

/// Fails if the directory has none of Ekiden's files, or if none of them knows the environment.
fn check_not_empty(dir: &str, entries: &[Entry], env: Option<&str>, known: &[String]) -> Result<()> {
    if entries.is_empty() {
        let what = format!("{dir} has no app files, policy files or secrets; nothing was changed");
        return Err(Error::new(Kind::Invalid, what).hint("create an app file with `ekiden init`"));
    }
    let Some(env) = env.filter(|_| !entries.iter().any(|it| it.has_environments)) else { return Ok(()) };
    let add = format!("add `environments: {{ {env}: ... }}` to an app file");
    let hint = if known.is_empty() {
        format!("{add}, or remove `--env`")
    } else {
        format!("pass one of the directory's environments ({}), or {add}", known.join(", "))
    };
    Err(Error::new(Kind::Invalid, format!("no file in {dir} defines the environment `{env}`")).hint(hint))
}

/// Reads the app files. A file without `environments` is the same in all of them.
fn read_apps(session: &mut Session<'_>, entries: &[&Entry], reading: &AppFileOptions) -> Result<Vec<Source>> {
    let read = |session: &mut Session<'_>, entry: &Entry, images: Vec<String>| {
        let env = reading.env.clone().filter(|_| entry.has_environments);
        file::apps(session, &entry.shown, &AppFileOptions { env, images, ..reading.clone() })
    };
    if let [only] = entries {
        return Ok(vec![read(session, only, reading.images.clone())?]);
    }
    let mut sources = entries.iter().map(|it| read(session, it, Vec::new())).collect::<Result<Vec<_>>>()?;
    let mut images: BTreeMap<usize, Vec<String>> = BTreeMap::new();
    for image in &reading.images {
        images.entry(file_of_image(&sources, image)?).or_default().push(image.clone());
    }
    for (n, images) in images {
        sources[n] = read(session, entries[n], images)?;
    }
    Ok(sources)
}

/// Returns which of several files has the app that an `--image APP=IMAGE` names.
fn file_of_image(sources: &[Source], image: &str) -> Result<usize> {
    let suffix = image.split_once('=').map(|it| text::app_id(it.0));
    let has_app =
        |it: &Source| suffix.as_ref().is_some_and(|suffix| it.apps().iter().any(|it| it.id.ends_with(suffix)));
    let found: Vec<usize> = (0..sources.len()).filter(|it| has_app(&sources[*it])).collect();
    let [only] = found[..] else {
        let err = Error::new(Kind::Usage, format!("`--image {image}` does not name exactly one app of the directory"));
        return Err(err.hint("write `--image APP=IMAGE` with the app's full id"));
    };
    Ok(only)
}

fn read_secrets(session: &Session<'_>, file: &str) -> Result<Vec<(String, Value)>> {
    let values = encrypted_secrets::read(session, file)?.into_iter();
    Ok(values.map(|(path, value)| (text::app_id(&path), json!({ "value": value }))).collect())
}

/// Collects the objects of all files by path, each with the index of its file. Only the secrets of an environment may
/// override others, and only those in the same directory.
fn read_objects(
    entries: &[Entry],
    read: impl Fn(&Entry) -> Result<Vec<(String, Value)>>,
) -> Result<BTreeMap<String, (usize, Value)>> {
    let is_override = |it: &Entry| matches!(it.content, Content::Secrets { is_override: true });
    let mut order: Vec<usize> = (0..entries.len()).collect();
    order.sort_by_key(|it| is_override(&entries[*it]));
    let mut all = BTreeMap::new();
    for n in order {
        let entry = &entries[n];
        for (path, mut object) in read(entry)? {
            object["path"] = path.as_str().into();
            let Some((other, _)) = all.insert(path.clone(), (n, object)) else { continue };
            let other = &entries[other];
            if !is_override(entry) || Path::new(&entry.name).parent() != Path::new(&other.name).parent() {
                let what = format!("{path} is defined twice, in {} and in {}", other.shown, entry.shown);
                return Err(Error::new(Kind::Invalid, what));
            }
        }
    }
    Ok(all)
}
