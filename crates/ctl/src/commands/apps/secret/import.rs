//! `ekiden secret import`.

use super::path;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::config;
use crate::commands::deploying::init::project::{ComposeOptions, ComposeProject};
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use crate::output::table::Table;
use crate::text::{self, input};
use appfile::Overrides;
use appfile::compose::{Secret, SecretSource};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use serde_json::json;
use std::collections::BTreeSet;
use std::fs::File;
use wire::definition::SECRET_BYTES_MAX;
use wire::v3;

/// Set the secrets of a Compose project from its .env, env files and secret files, or those in a .env file.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Import {
    /// The Compose file, or a .env file
    #[arg(long, value_name = "FILE")]
    from: String,
    /// The project name [default: the same as for `ekiden init --from`]
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    options: ComposeOptions,
    /// List the secrets without contacting the cluster
    #[arg(long)]
    dry_run: bool,
}

const AFTER_HELP: &str = "\
Sets the secrets that `ekiden init --from` refers to in the app file. Pass the same options to both commands. Values are read \
as Compose reads them, and are never printed. Running apps get a new value when their instances are next replaced.

With a .env file, this is the same as `ekiden config import --secret --no-deploy FILE`.";

/// A secret with its path and, if the project has one, its value.
struct Planned<'a> {
    path: String,
    secret: &'a Secret,
    value: Result<Vec<u8>, String>,
}

impl Import {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if file::is_env_file(&self.from) {
            return config::Import::of_secrets(&self.from, self.dry_run).run(session).await;
        }
        let project =
            ComposeProject { file: &self.from, name: self.name.as_deref(), app_file: "-", options: &self.options };
        let import = project.load(session)?;
        project.print_warnings(session, &import);
        if let Some(file) = import.missing_env_files.first() {
            let err = Error::new(Kind::NotFound, format!("the env file {file} does not exist; no secret was set"));
            return Err(err.hint("create it, or mark it `required: false` in the Compose file"));
        }
        let referenced = referenced_secrets(session);
        let own = text::app_id(&import.project);
        let group = if self.name.is_some() { &own } else { group_of(&import.secrets, &own, &referenced) };
        let plan = import.secrets.iter().map(|secret| Planned {
            path: format!("{group}/{}", secret.name),
            secret,
            value: value_of(&secret.source),
        });
        let plan: Vec<Planned<'_>> = plan.collect();
        if self.dry_run {
            return print(session, &plan, "would be set");
        }

        let (list, _) = session.request::<v3::SecretList>(Request::get("/v3/secrets")).await?;
        let existing: BTreeSet<&str> = list.secrets.iter().map(|it| it.path.as_str()).collect();
        check_values(&plan, &existing)?;
        let to_set: Vec<_> = plan.iter().filter_map(|it| Some((it.path.as_str(), it.value.as_ref().ok()?))).collect();
        let replaced = to_set.iter().filter(|it| existing.contains(it.0)).count();
        if replaced > 0 {
            session
                .confirm(&format!("Replace the value of {} in {group}?", text::count(replaced, "existing secret")))?;
        }
        let mut outdated = BTreeSet::new();
        for (done, (secret, value)) in to_set.iter().enumerate() {
            let body = json!({ "base64": STANDARD.encode(value), "restart": false }).to_string();
            let (secret, _) = session.request::<v3::Secret>(Request::put(path(secret), body)).await.map_err(|err| {
                err.detail(format!("stopped at {secret} after setting {done} of {}; it is safe to retry", to_set.len()))
            })?;
            outdated.extend(secret.users.into_iter().filter(|it| it.outdated.is_some()).map(|it| it.app));
        }
        print(session, &plan, "set")?;
        if !outdated.is_empty() {
            session
                .note(&format!("these apps keep the old values until `ekiden app restart`: {}", text::list(outdated)));
        }

        let set: BTreeSet<&str> = to_set.iter().map(|it| it.0).collect();
        let in_group = referenced.iter().filter(|it| it.rsplit_once('/').is_some_and(|it| it.0 == group));
        let needed: BTreeSet<&str> = plan.iter().map(|it| &it.path).chain(in_group).map(String::as_str).collect();
        let missing: Vec<_> = needed.into_iter().filter(|it| !set.contains(it) && !existing.contains(it)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        let err =
            Error::new(Kind::NotFound, format!("no value was found for {}", text::count(missing.len(), "secret")));
        let err = missing.iter().fold(err, |err, it| err.detail(format!("ekiden secret set {}", text::shell_word(it))));
        Err(err.hint("set them with these commands, or pass the same options and variables as to `ekiden init --from`"))
    }
}

/// Returns the paths of the secrets that the local app file refers to.
fn referenced_secrets(session: &Session<'_>) -> BTreeSet<String> {
    let Ok(text) = file::default_app_file(session).and_then(|it| file::read_file(session, &it)) else {
        return BTreeSet::new();
    };
    let (apps, _) = appfile::read(&text, &Overrides::default());
    let secrets = apps.iter().filter_map(|it| it.definition.get("secrets")?.fields()).flatten();
    secrets.filter_map(|it| it.node.get("source")?.as_written()).map(text::app_id).collect()
}

/// Returns the group for the secrets: the project's own, unless the app file expects all of them in one other group.
/// That happens when the project was renamed or is checked out under another directory name.
fn group_of<'a>(secrets: &[Secret], own: &'a str, referenced: &'a BTreeSet<String>) -> &'a str {
    // An app file from an earlier release has some of the values in plain text.
    let is_referenced = |secret: &&Secret| referenced.iter().any(|path| path.ends_with(&format!("/{}", secret.name)));
    let is_confidential = |secret: &Secret| match &secret.source {
        SecretSource::Text(value) => appfile::compose::is_confidential(&secret.name, value),
        _ => true,
    };
    let secrets: Vec<&Secret> =
        secrets.iter().filter(|secret| is_confidential(secret) || is_referenced(secret)).collect();
    let has_all = |group: &&str| secrets.iter().all(|it| referenced.contains(&format!("{group}/{}", it.name)));
    let groups: BTreeSet<&str> = referenced.iter().filter_map(|it| Some(it.rsplit_once('/')?.0)).collect();
    match groups.into_iter().filter(has_all).collect::<Vec<_>>()[..] {
        [only] if !secrets.is_empty() => only,
        _ => own,
    }
}

/// Returns a secret's value, or why it has none.
fn value_of(source: &SecretSource) -> Result<Vec<u8>, String> {
    let value = match source {
        SecretSource::Text(text) => text.clone().into_bytes(),
        SecretSource::File(path) => {
            File::open(path).and_then(input::read).map_err(|err| format!("cannot read {}: {err}", path.display()))?
        }
        SecretSource::UnsetVariable(name) => return Err(format!("the variable {name} is not set")),
        SecretSource::External(name) => return Err(format!("`{name}` is external")),
    };
    match value.len() {
        0 => Err("the value is empty".to_owned()),
        1..=SECRET_BYTES_MAX => Ok(value),
        size => Err(format!("the value has {size} bytes; the limit is {SECRET_BYTES_MAX}")),
    }
}

/// Fails if a required value is missing, unless the user has already set that secret.
fn check_values(plan: &[Planned<'_>], existing: &BTreeSet<&str>) -> Result<()> {
    let is_needed =
        |it: &&Planned<'_>| !matches!(it.secret.source, SecretSource::External(_)) && !existing.contains(&*it.path);
    let problem = |it: &Planned<'_>| Some(format!("{}: {}", it.path, it.value.as_ref().err()?));
    let problems: Vec<String> = plan.iter().filter(is_needed).filter_map(problem).collect();
    if problems.is_empty() {
        return Ok(());
    }
    let message = format!("cannot import {}; no secret was set", text::count(problems.len(), "secret"));
    let err = problems.into_iter().fold(Error::new(Kind::Invalid, message), Error::detail);
    Err(err.hint("fix the project or set these with `ekiden secret set`, then import again"))
}

fn print(session: &mut Session<'_>, plan: &[Planned<'_>], done: &str) -> Result<()> {
    let result = |it: &Planned<'_>| it.value.as_ref().map_or_else(|why| format!("skipped: {why}"), |_| done.to_owned());
    if session.is_json() {
        let row = |it: &Planned<'_>| json!({ "path": it.path, "source": it.secret.description, "result": result(it) });
        return session.json(&plan.iter().map(row).collect::<Vec<_>>());
    }
    let mut table = Table::new(&["SECRET", "SOURCE", "RESULT"]);
    for it in plan {
        table.row(vec![(&it.path).into(), (&it.secret.description).into(), result(it).into()]);
    }
    session.table(&table, "The Compose project has no secrets.")
}
