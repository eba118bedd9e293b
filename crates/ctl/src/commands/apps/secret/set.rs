//! `ekiden secret set`.

use super::path;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::config;
use crate::commands::change::{self, Accepted, Wait};
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use crate::text::{self, input};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use serde_json::json;
use std::fs::File;
use wire::v2::DeploymentResult;
use wire::v3;

/// Set a secret's value from stdin or a file. The value is never an argument, which other users on the host could see.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Set {
    /// The secret's path; pay/db-password is available to apps in the group pay and its subgroups
    #[arg(value_parser = text::id)]
    id: String,
    /// Read the value from this file, unmodified
    #[arg(long, value_name = "FILE")]
    file: Option<String>,
    /// Restart the apps that use the secret, so that they get the new value now
    #[arg(long)]
    restart: bool,
    /// With --restart, override running deployments
    #[arg(long, requires = "restart")]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
One trailing line break (LF or CR LF) is removed from stdin. All instances of an app use the value that was current \
when the app was last deployed or restarted.

To give an app a secret variable in one step, run `ekiden config set --secret NAME`. To use a secret that you set \
here, declare it in the app, and pass it as a variable or as a file:

  secrets: { key: { source: shop/api-key } }
  env: { API_KEY: { secret: key } }
  volumes: { key: { path: /run/secrets/key, secret: key } }";

impl Set {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        check_path(&self.id)?;
        let value = self.read(session)?;
        let body = json!({ "base64": STANDARD.encode(value), "restart": self.restart }).to_string();
        let request = Request::put(path(&self.id), body).with_flag("force", self.force);
        let (secret, _) = session.request::<v3::Secret>(request).await?;
        report_set(session, &secret, &self.wait).await
    }

    fn read(&self, session: &mut Session<'_>) -> Result<Vec<u8>> {
        if let Some(file) = self.file.as_deref().filter(|it| *it != "-") {
            let read = File::open(session.path(file)).and_then(input::read);
            return read.map_err(|err| file::unreadable(file, &err));
        }
        read_stdin(session, "pipe the value to stdin, or use --file")
    }
}

/// Rejects an invalid path before the value is read. The error omits what follows `=`, which would be the value.
fn check_path(typed: &str) -> Result<()> {
    let Err(rule) = wire::definition::secret_path(&text::app_id(typed)) else { return Ok(()) };
    let name = typed.split('=').next().unwrap_or_default();
    let err = Error::new(Kind::Invalid, format!("cannot set the secret `{name}`: {rule}"));
    if name.contains('/') || !config::is_variable_name(name) {
        return Err(err.hint("pass only the path, and the value on stdin"));
    }
    Err(err.hint(format!("to give an app this variable as a secret, run `ekiden config set --secret {name}`")))
}

/// Reads a value from stdin, without one trailing line break.
pub(crate) fn read_stdin(session: &mut Session<'_>, hint_if_empty: &str) -> Result<Vec<u8>> {
    if session.is_interactive() {
        session.note("Type the value, then press Enter and Ctrl-D:");
    }
    let mut value = input::read(session.take_stdin()).map_err(|err| file::unreadable("stdin", &err))?;
    if value.pop_if(|it| *it == b'\n').is_some() {
        value.pop_if(|it| *it == b'\r');
    }
    if value.is_empty() {
        let err = Error::new(Kind::Invalid, "no value on stdin");
        return Err(err.hint(hint_if_empty));
    }
    Ok(value)
}

/// Reports a secret's new value, and follows the restart of its apps.
pub(crate) async fn report_set(session: &mut Session<'_>, secret: &v3::Secret, wait: &Wait) -> Result<()> {
    session.note(&format!("{}  set, version {}", secret.path, secret.version));
    if let Some(id) = &secret.deployment_id {
        let accepted = |it: &v3::SecretUser| {
            let result = DeploymentResult { deployment_id: id.clone(), version: secret.version.clone() };
            Accepted::new(it.app.clone(), result, "restarted")
        };
        let accepted = secret.users.iter().map(accepted).collect();
        return change::finish(session, accepted, wait).await;
    }
    let behind: Vec<String> = secret.users.iter().filter(|it| it.outdated.is_some()).map(|it| it.app.clone()).collect();
    if !behind.is_empty() {
        let apps = text::list(behind);
        session.note(&format!("these apps keep the previous value until they are deployed or restarted: {apps}"));
    }
    change::done(session, "set")
}
