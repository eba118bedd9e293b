//! `ekiden env`: groups that are created and removed as a unit.

mod create;
mod list;
mod remove;
mod show;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::route::urls;
use crate::commands::change::{self, Accepted, Wait};
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use clap::Subcommand;
use serde_json::{Value, json};
use wire::v2::DeploymentResult;
use wire::v3;

/// The subcommands of `ekiden env`.
#[derive(Clone, Debug, Subcommand)]
pub enum Env {
    /// List environments and when they expire
    #[command(alias = "ls")]
    List(list::List),
    /// Show an environment's apps and their addresses
    Show(show::Show),
    /// Create an empty environment, or extend an existing one
    Create(create::Create),
    /// Remove an environment and everything in it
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

/// Returns the API path of an environment.
pub(crate) fn url(path: &str) -> String {
    format!("/v3/environments{path}")
}

/// Prints the environments whose path starts with `inside`.
pub(crate) async fn list(session: &mut Session<'_>, inside: &str, nothing: &str) -> Result<()> {
    let (list, value) = session.request::<v3::EnvironmentList>(Request::get("/v3/environments")).await?;
    let row = |session: &Session<'_>, it: &v3::Environment| -> Vec<Cell> {
        let until = if it.ending {
            Cell::from("being removed").in_csv("it is ending")
        } else {
            it.until.as_deref().unwrap_or("-").into()
        };
        let n = it.apps.len();
        let apps = if it.suspended {
            let status = if it.wakes_on_request { "sleeping" } else { "suspended" };
            Cell::from(format!("{n}, {status}")).in_csv(format!("{n}, asleep"))
        } else {
            n.to_string().into()
        };
        vec![
            (&it.path).into(),
            it.base.as_deref().unwrap_or("-").into(),
            apps,
            (&it.owner).into(),
            session.age(&it.since).into(),
            until,
            it.link.as_deref().unwrap_or("-").into(),
        ]
    };
    let rows = (&["PATH", "BASE", "APPS", "OWNER", "AGE", "UNTIL", "LINK"][..], row);
    session.list((&list.environments, &value["environments"]), |it| it.path.starts_with(inside), rows, nothing)
}

/// Prints an environment's apps and their addresses.
pub(crate) async fn show(session: &mut Session<'_>, path: &str) -> Result<()> {
    let (environment, value) = session.request::<v3::Environment>(Request::get(url(path))).await?;
    if session.is_json() {
        return session.json(&value);
    }
    let has_urls = environment.apps.iter().any(|it| !it.urls.is_empty());
    let row = |_: &Session<'_>, it: &v3::EnvironmentApp| -> Vec<Cell> {
        let mut row = vec![
            (&it.id).into(),
            (&it.status).into(),
            it.image.as_deref().unwrap_or("-").into(),
            it.service_address.clone().unwrap_or_else(|| text::list(it.services.iter().cloned())).into(),
            text::list(it.addresses.iter().cloned()).into(),
        ];
        row.extend(has_urls.then(|| text::list(it.urls.iter().cloned()).into()));
        row
    };
    let heading: Vec<&str> =
        ["ID", "STATUS", "IMAGE", "SERVICE", "ADDRESS"].into_iter().chain(has_urls.then_some("URL")).collect();
    let rows = (&heading[..], row);
    session.list((&environment.apps, &value["apps"]), |_| true, rows, "The environment has no apps.")?;
    if has_urls {
        let routes = urls::of(session, &[path]).await;
        urls::warn(session, &routes);
    } else if environment.needs_domain {
        session.note("previews have no URLs until an admin runs `ekiden cluster settings set --domain DOMAIN`");
    }
    print_shared(session, &environment);
    Ok(())
}

/// Prints what an environment shares with its base, with one line for each kind.
fn print_shared(session: &mut Session<'_>, environment: &v3::Environment) {
    let Some(base) = &environment.base else { return };
    for group in environment.shared.chunk_by(|one, next| one.kind == next.kind) {
        let kind = match group[0].kind.as_str() {
            "app" => "apps",
            "address" => "database addresses",
            "volume" => "volumes",
            "secret" => "secrets",
            other => other,
        };
        let names: Vec<&str> = group.iter().map(|shared| shared.name.as_str()).collect();
        session.note(&format!("shares {kind} with {base}: {}", names.join(", ")));
    }
    if environment.allow_base_migration {
        session.note(&format!("its jobs and release commands may change the data of {base}"));
    }
}

/// Creates or updates an environment and returns the resulting changes.
pub(crate) async fn put(session: &Session<'_>, path: &str, body: &v3::EnvironmentRequest) -> Result<Vec<Accepted>> {
    let (response, _) = session.request::<Value>(Request::put(url(path), json!(body).to_string())).await?;
    Ok(accepted(&response))
}

/// Removes an environment, and waits if requested.
pub(crate) async fn remove_environment(session: &mut Session<'_>, path: &str, wait: &Wait) -> Result<()> {
    let response = session.download(&Request::delete(url(path))).await?;
    let accepted = accepted(&serde_json::from_slice(&response).unwrap_or_default());
    if accepted.is_empty() {
        session.note(&format!("{path}  removed"));
        return change::done(session, "removed");
    }
    change::finish(session, accepted, wait).await
}

/// Returns the changes in a deploy response, if it has a deployment.
pub(crate) fn accepted(response: &Value) -> Vec<Accepted> {
    let Ok(v3::DeployResponse { deployment, .. }) = serde_json::from_value(response.clone()) else { return Vec::new() };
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
