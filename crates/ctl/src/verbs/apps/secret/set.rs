//! `ekiden secret set`.

use super::path;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use crate::text::{self, input};
use crate::verbs::change::{self, Accepted, Wait};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use serde_json::json;
use std::fs::File;
use wire::v2::DeploymentResult;
use wire::v3;

/// Give a secret a value, or another one: from stdin, or from a file; never from what is typed behind the verb, which others
/// on the machine can read.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Set {
    /// Its path: pay/db-password is for the apps in the group pay, and in groups in it
    #[arg(value_parser = text::id)]
    id: String,
    /// A file with the value, as it is
    #[arg(long, value_name = "FILE")]
    file: Option<String>,
    /// Give it at once to the apps that have the secret, by new instances
    #[arg(long)]
    restart: bool,
    /// Take over from deployments of theirs that are under way
    #[arg(long, requires = "restart")]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
Of stdin one line break (LF or CR LF) at the end is no part of the value: `echo` and people write one. Apps have the value that there was \
when they were deployed or restarted last, all instances alike.";

impl Set {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let value = self.read(session)?;
        let body = json!({ "base64": STANDARD.encode(value), "restart": self.restart }).to_string();
        let request = Request::put(path(&self.id), body).with_flag("force", self.force);
        let (secret, _) = session.ask::<v3::Secret>(request).await?;
        session.note(&format!("{}  set, version {}", secret.path, secret.version));
        if let Some(id) = &secret.deployment_id {
            let accepted = |it: &v3::SecretUser| {
                let result = DeploymentResult { deployment_id: id.clone(), version: secret.version.clone() };
                Accepted::new(it.app.clone(), result, "restarted")
            };
            let accepted = secret.users.iter().map(accepted).collect();
            return change::finish(session, accepted, &self.wait).await;
        }
        let behind: Vec<String> =
            secret.users.iter().filter(|it| it.outdated.is_some()).map(|it| it.app.clone()).collect();
        if !behind.is_empty() {
            let apps = text::list(behind);
            session.note(&format!("until it is deployed or restarted, the value from before is had by {apps}"));
        }
        change::done(session, "set")
    }

    fn read(&self, session: &mut Session<'_>) -> Result<Vec<u8>> {
        if let Some(file) = self.file.as_deref().filter(|it| *it != "-") {
            let read = File::open(session.path(file)).and_then(input::read);
            return read.map_err(|err| file::unreadable(file, &err));
        }
        if session.has_person() {
            session.note("Type the value, then Enter and Ctrl-D:");
        }
        let mut value = input::read(session.take_stdin()).map_err(|err| file::unreadable("stdin", &err))?;
        if value.pop_if(|it| *it == b'\n').is_some() {
            value.pop_if(|it| *it == b'\r');
        }
        if value.is_empty() {
            let err = Error::new(Kind::Invalid, "there is no value on stdin");
            return Err(err.hint("pipe it in, or name a --file"));
        }
        Ok(value)
    }
}
