//! `ekiden env`: groups that go as a whole.

mod create;
mod list;
mod remove;
mod show;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use crate::verbs::change::{self, Accepted, Wait};
use clap::Subcommand;
use serde_json::{Value, json};
use wire::v2::DeploymentResult;
use wire::v3;

/// What is to be done with environments.
#[derive(Clone, Debug, Subcommand)]
pub enum Env {
    /// List environments, and until when each is there
    #[command(alias = "ls")]
    List(list::List),
    /// Show the apps of an environment, and where they are found
    Show(show::Show),
    /// Make an empty environment, or have one go on for longer
    Create(create::Create),
    /// End an environment: nothing of it is left
    #[command(alias = "rm")]
    Remove(remove::Remove),
}

impl Env {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(_) => list::List::run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Create(it) => it.run(session).await,
            Self::Remove(it) => it.run(session).await,
        }
    }
}

/// Where an environment is found.
pub(crate) fn url(path: &str) -> String {
    format!("/v3/environments{path}")
}

/// Prints those environments whose path begins so.
pub(crate) async fn list(session: &mut Session<'_>, inside: &str, nothing: &str) -> Result<()> {
    let (list, value) = session.ask::<v3::EnvironmentList>(Request::get("/v3/environments")).await?;
    let row = |session: &Session<'_>, it: &v3::Environment| -> Vec<Cell> {
        let until = if it.ending { "it is ending" } else { it.until.as_deref().unwrap_or("-") };
        let apps = it.apps.len().to_string() + if it.asleep { ", asleep" } else { "" };
        vec![
            (&it.path).into(),
            it.base.as_deref().unwrap_or("-").into(),
            apps.into(),
            (&it.owner).into(),
            session.age(&it.since).into(),
            until.into(),
            it.link.as_deref().unwrap_or("-").into(),
        ]
    };
    let rows = (&["PATH", "BASE", "APPS", "OWNER", "AGE", "UNTIL", "LINK"][..], row);
    session.list((&list.environments, &value["environments"]), |it| it.path.starts_with(inside), rows, nothing)
}

/// Prints the apps of an environment, and where they are found.
pub(crate) async fn show(session: &mut Session<'_>, path: &str) -> Result<()> {
    let (environment, value) = session.ask::<v3::Environment>(Request::get(url(path))).await?;
    if session.is_json() {
        return session.json(&value);
    }
    let row = |_: &Session<'_>, it: &v3::EnvironmentApp| -> Vec<Cell> {
        vec![
            (&it.id).into(),
            (&it.status).into(),
            it.image.as_deref().unwrap_or("-").into(),
            text::list(it.services.iter().cloned()).into(),
            text::list(it.addresses.iter().cloned()).into(),
        ]
    };
    let rows = (&["ID", "STATUS", "IMAGE", "SERVICE", "ADDRESS"][..], row);
    session.list((&environment.apps, &value["apps"]), |_| true, rows, "There is no app in it.")
}

/// Makes an environment, or changes it; returns what is deployed for that.
pub(crate) async fn put(session: &Session<'_>, path: &str, body: &v3::EnvironmentRequest) -> Result<Vec<Accepted>> {
    let (answer, _) = session.ask::<Value>(Request::put(url(path), json!(body).to_string())).await?;
    Ok(accepted(&answer))
}

/// Ends an environment, and waits for that where it is wanted.
pub(crate) async fn end(session: &mut Session<'_>, path: &str, wait: &Wait) -> Result<()> {
    let answer = session.download(&Request::delete(url(path))).await?;
    let accepted = accepted(&serde_json::from_slice(&answer).unwrap_or_default());
    if accepted.is_empty() {
        session.note(&format!("{path}  removed"));
        return change::done(session, "removed");
    }
    change::finish(session, accepted, wait).await
}

/// What a deployment changes; nothing where there is none.
pub(crate) fn accepted(answer: &Value) -> Vec<Accepted> {
    let Ok(v3::Deployed { deployment, .. }) = serde_json::from_value(answer.clone()) else { return Vec::new() };
    let changes = deployment.changes.into_iter().map(|it| {
        let did = match it.action.as_str() {
            "create" => "created",
            "remove" => "removed",
            "scale" => "scaled",
            _ => "updated",
        };
        let version = it.to.unwrap_or_default();
        Accepted::new(it.app, DeploymentResult { deployment_id: deployment.id.clone(), version }, did)
    });
    changes.collect()
}
