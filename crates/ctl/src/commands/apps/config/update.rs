//! Applies a change of variables: stores the secrets, writes the app file, and deploys the apps that run.

use super::app_file::AppFile;
use super::selection::{Selection, SelectionOptions};
use super::variables::{self, Change, Wanted};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::secret;
use crate::commands::change::{self, Accepted, Wait};
use crate::commands::deploying::deploy;
use crate::error::{Error, Kind, Result};
use crate::follow::OnCertainFailure;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::Path;
use wire::definition::{SECRET_BYTES_MAX, SECRETS_PER_APP_MAX};
use wire::v2::DeploymentResult;
use wire::v3::{self, DeployResponse};

/// The options of the commands that change variables.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct UpdateOptions {
    #[command(flatten)]
    pub(super) selection: SelectionOptions,
    /// Change only the app file and the secrets, and leave the running apps as they are
    #[arg(long)]
    pub(super) no_deploy: bool,
    /// Show what would be set, and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Override running deployments
    #[arg(long)]
    pub(super) force: bool,
    #[command(flatten)]
    pub(super) wait: Wait,
}

/// A change that has been checked.
struct Update {
    changes: Vec<(String, Change)>,
    /// The path of each secret, with the body of the request that sets it.
    secrets: Vec<(String, Value)>,
    /// The deployed apps, each with its merge patch.
    patches: BTreeMap<String, Map<String, Value>>,
}

impl UpdateOptions {
    /// Makes the change. With `keeps_secrets`, a plain value for a variable that is a secret is stored as one.
    pub(super) async fn apply(
        &self,
        session: &mut Session<'_>,
        selection: &Selection,
        wanted: Vec<(String, Wanted)>,
        keeps_secrets: bool,
    ) -> Result<()> {
        if self.no_deploy && selection.file.is_none() {
            return Err(Error::new(Kind::Usage, "`--no-deploy` needs an app file that defines the app"));
        }
        let is_local = self.no_deploy || (self.dry_run && selection.file.is_some());
        let deployed =
            if is_local { BTreeMap::new() } else { selection.deployed(session).await.map_err(offline_hint)? };
        let update = Update::plan(selection, &deployed, wanted, keeps_secrets)?;
        let mut edited = selection.file.clone();
        if let Some(file) = &mut edited {
            file.change(&selection.apps, &update.changes, selection.is_shared())?;
        }
        if self.dry_run {
            update.print(session, selection, &deployed, "would be ");
            return change::done(session, change::UNCHANGED);
        }
        let outdated = update.store_secrets(session).await?;
        let edited = edited.filter(|it| selection.file.as_ref().is_some_and(|before| before.text != it.text));
        if let Some(file) = &edited {
            write(&session.path(&file.name), file)?;
        }
        let accepted = match update.deploy(session, self.force).await {
            Err(err)
                if self.wait.is_wanted
                    && !session.waits_for_locks()
                    && err.code.as_deref() == Some(wire::codes::Code::Locked.name()) =>
            {
                session.wait_for_locks(deploy::RUNNING_DEPLOYMENT_WAIT.min(self.wait.limit(std::time::Duration::ZERO)));
                update.deploy(session, self.force).await
            }
            sent => sent,
        };
        let accepted = match accepted {
            Ok(accepted) => accepted,
            Err(err) => return Err(update.after_failed_deploy(session, selection, err).await),
        };
        update.print(session, selection, &deployed, "");
        if let Some(file) = &edited {
            session.note(&format!("updated {}; commit it, so that later deploys keep the change", file.name));
        } else if selection.file.is_none() {
            let warning = "no app file here defines this app, and a deploy from its file will undo the change; to keep \
                           it, run this command in the project's directory";
            session.note_toned("warning: ", Tone::Busy, warning);
        }
        print_pending(session, selection, &accepted, &outdated);
        if deployed.is_empty() {
            return change::done(session, "set");
        }
        change::finish(session, accepted, &Wait { on_certain_failure: OnCertainFailure::Stop, ..self.wait.clone() })
            .await
    }
}

impl Update {
    fn plan(
        selection: &Selection,
        deployed: &BTreeMap<String, Value>,
        wanted: Vec<(String, Wanted)>,
        keeps_secrets: bool,
    ) -> Result<Self> {
        let (mut changes, mut secrets) = (Vec::new(), Vec::new());
        for (name, wanted) in wanted {
            let is_secret =
                selection.written.values().chain(deployed.values()).any(|it| variables::source(it, &name).is_some());
            let body = match wanted {
                Wanted::Unset => Err(Change::Unset),
                Wanted::Generated => Ok(json!({ "generate": true })),
                // A secret cannot be empty.
                Wanted::Plain(value) | Wanted::Secret(value) if value.is_empty() => Err(Change::Plain(value)),
                Wanted::Plain(value) if !(is_secret && keeps_secrets) => Err(Change::Plain(value)),
                Wanted::Plain(value) | Wanted::Secret(value) if value.len() > SECRET_BYTES_MAX => {
                    let what = format!("{name} has {} bytes, but a secret can have {SECRET_BYTES_MAX}", value.len());
                    return Err(Error::new(Kind::Invalid, what));
                }
                Wanted::Plain(value) | Wanted::Secret(value) => Ok(json!({ "value": value })),
            };
            let change = match body {
                Ok(body) => {
                    let path = selection.secret_path(&name)?;
                    secrets.push((path.clone(), body));
                    Change::Secret(path)
                }
                Err(change) => change,
            };
            changes.push((name, change));
        }
        for (id, definition) in selection.written.iter().chain(deployed) {
            let [_, (_, entries)] = variables::entries(definition, &changes)?;
            let kept = definition["secrets"]
                .as_object()
                .into_iter()
                .flat_map(Map::keys)
                .filter(|name| !entries.contains_key(*name));
            let count = kept.count() + entries.values().filter(|entry| !entry.is_null()).count();
            if count > SECRETS_PER_APP_MAX {
                let what = format!(
                    "{id} would use {count} secrets, but the limit is {SECRETS_PER_APP_MAX}; nothing was changed"
                );
                return Err(
                    Error::new(Kind::Invalid, what).hint("use `--plain` for the values that are not confidential")
                );
            }
        }
        let patches = deployed.iter().map(|(id, it)| Ok((id.clone(), variables::patch(it, &changes)?)));
        Ok(Self { patches: patches.collect::<Result<_>>()?, changes, secrets })
    }

    /// Returns the secret whose request also restarts the apps. A deploy would skip them if only values change.
    fn restarting_secret(&self) -> Option<&(String, Value)> {
        self.secrets.last().filter(|_| !self.patches.is_empty() && self.patches.values().all(Map::is_empty))
    }

    /// Sets the secrets that restart nothing, and returns the apps that have an earlier value of one.
    async fn store_secrets(&self, session: &Session<'_>) -> Result<Vec<String>> {
        let mut outdated = Vec::new();
        for index in 0..self.secrets.len() - usize::from(self.restarting_secret().is_some()) {
            let secret = self.store_secret(session, index).await?;
            outdated.extend(secret.users.into_iter().filter(|it| it.outdated.is_some()).map(|it| it.app));
        }
        Ok(outdated)
    }

    /// Sets one secret. An error names the secrets before it, which are already set.
    async fn store_secret(&self, session: &Session<'_>, index: usize) -> Result<v3::Secret> {
        let (path, body) = &self.secrets[index];
        match session.request::<v3::Secret>(Request::put(secret::path(path), body.to_string())).await {
            Ok((secret, _)) => Ok(secret),
            Err(err) if index == 0 => Err(err),
            Err(err) => {
                let stored: Vec<&str> = self.secrets[..index].iter().map(|secret| secret.0.as_str()).collect();
                Err(err.detail(format!("only these secrets were set, so run the command again: {}", stored.join(", "))))
            }
        }
    }

    /// Adds to an error what was changed. If the failed request had the last of several secrets, that one is stored
    /// without a restart, because an instance that starts later must not get a mix of old and new values.
    async fn after_failed_deploy(&self, session: &Session<'_>, selection: &Selection, err: Error) -> Error {
        let detail = match (self.restarting_secret(), &selection.file) {
            (Some(_), _) if self.secrets.len() == 1 => "run the command again to set the secret".to_owned(),
            (Some(_), _) => match self.store_secret(session, self.secrets.len() - 1).await {
                Ok(_) => {
                    "all secrets are set, but the running apps keep the previous values until they restart".to_owned()
                }
                Err(incomplete) => return incomplete,
            },
            (None, Some(file)) => format!("{} has the change, but the running apps do not have it yet", file.name),
            (None, None) if self.secrets.is_empty() => return err,
            (None, None) => "the secrets are set, but the running apps do not have the change yet".to_owned(),
        };
        err.detail(detail)
    }

    /// Sets a secret and restarts its apps, which then have the newest value of every secret.
    async fn restart(&self, session: &Session<'_>, path: &str, body: &Value, force: bool) -> Result<Vec<Accepted>> {
        let mut body = body.clone();
        body["restart"] = true.into();
        let request = Request::put(secret::path(path), body.to_string()).with_flag("force", force);
        let (secret, _) = session.request::<v3::Secret>(request).await?;
        let Some(deployment_id) = secret.deployment_id else { return Ok(Vec::new()) };
        let result = DeploymentResult { deployment_id, version: secret.version };
        Ok(self.patches.keys().map(|id| Accepted::new(id.clone(), result.clone(), "restarted")).collect())
    }

    /// Updates the deployed apps in one deployment. Their images stay as they are.
    async fn deploy(&self, session: &mut Session<'_>, force: bool) -> Result<Vec<Accepted>> {
        if let Some((path, body)) = self.restarting_secret() {
            return self.restart(session, path, body, force).await;
        }
        if self.patches.is_empty() {
            return Ok(Vec::new());
        }
        let apps: Vec<Value> = self.patches.iter().map(|(id, patch)| json!({ "id": id, "set": patch })).collect();
        let names: Vec<&str> = self.changes.iter().map(|it| it.0.as_str()).collect();
        let comment = format!("ekiden config: {}", names.join(", "));
        let fields =
            [("apps", json!(apps)), ("comment", json!(comment)), ("force", json!(force)), ("takeOver", json!(true))];
        let body = fields.into_iter().map(|(name, it)| (name.to_owned(), it)).collect();
        let (response, _) = session.request::<DeployResponse>(deploy::request(&body, deploy::random_key())).await?;
        // The server checks the whole definition, but its other fields are not this command's concern.
        session.discard_warnings();
        for it in response.warnings.iter().filter(|it| it.path.contains("/env") || it.path.contains("/secrets")) {
            session.note_toned("warning: ", Tone::Busy, &format!("{}: {}", it.path, it.message));
        }
        let accepted = |id: &String| {
            let v3::Deployment { id: deployment_id, version, .. } = response.deployment.clone();
            let result = DeploymentResult { deployment_id, version };
            if response.unchanged.contains(id) {
                return Accepted::unchanged(id.clone(), result, None);
            }
            Accepted::new(id.clone(), result, "updated")
        };
        Ok(self.patches.keys().map(accepted).collect())
    }

    /// Prints a line for each variable, without its value.
    fn print(&self, session: &mut Session<'_>, selection: &Selection, deployed: &BTreeMap<String, Value>, mood: &str) {
        let before = || selection.written.values().chain(deployed.values());
        for (name, change) in &self.changes {
            let result = match (change, before().find_map(|it| variables::source(it, name))) {
                (Change::Plain(_), _) => format!("{mood}set in plain text"),
                (Change::Secret(path), _) => format!("{mood}set as the secret {path}"),
                (Change::Unset, Some(path)) => format!(
                    "{mood}removed; `ekiden secret rm {}` deletes its secret, which earlier versions need for a rollback",
                    text::shell_word(path)
                ),
                (Change::Unset, None) if before().all(|it| it["env"][name].is_null()) => "was not set".to_owned(),
                (Change::Unset, None) => format!("{mood}removed"),
            };
            session.note(&format!("{name}  {result}"));
        }
    }
}

/// Names the apps that do not have the change yet.
fn print_pending(session: &mut Session<'_>, selection: &Selection, accepted: &[Accepted], outdated: &[String]) {
    let mut waiting = Vec::new();
    for app in &selection.apps {
        let action = accepted.iter().find(|it| it.app == *app).map(|it| it.action);
        if outdated.contains(app) && action.is_none_or(|it| it == change::UNCHANGED) {
            let warning = format!("{app} keeps the previous value of a secret until `ekiden app restart {app}`");
            session.note_toned("warning: ", Tone::Busy, &warning);
        } else if action.is_none() {
            waiting.push(app.as_str());
        }
    }
    if !waiting.is_empty() {
        session.note(&format!("the next `ekiden deploy` applies it to {}", waiting.join(", ")));
    }
}

fn offline_hint(err: Error) -> Error {
    if err.kind != Kind::Unreachable {
        return err;
    }
    err.detail("nothing was changed; `--no-deploy` sets plain values in the app file without a cluster")
}

/// Replaces the app file in one step, and keeps its permissions, its byte order mark and any link to it.
fn write(path: &Path, file: &AppFile) -> Result<()> {
    let replace = || -> io::Result<()> {
        let path = path.canonicalize()?;
        let mark = if std::fs::read(&path)?.starts_with("\u{feff}".as_bytes()) { "\u{feff}" } else { "" };
        let mut new = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(&path))?;
        new.write_all([mark, &file.text].concat().as_bytes())?;
        new.as_file().set_permissions(path.metadata()?.permissions())?;
        new.persist(&path).map(drop).map_err(|err| err.error)
    };
    replace().map_err(|err| Error::new(Kind::Unexpected, format!("cannot write {}: {err}", file.name)))
}
