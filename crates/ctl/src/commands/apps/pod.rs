//! `ekiden pod`.

mod add;
mod kill;
mod list;
mod remove;
mod show;
mod status;
mod update;
mod versions;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::Accepted;
use crate::error::Result;
use crate::output::table::Tone;
use crate::text;
use clap::Subcommand;
use serde_json::Value;
use wire::v2::{DeploymentResult, Pod as Definition, PodStatus};

/// The subcommands of `ekiden pod`.
#[derive(Clone, Debug, Subcommand)]
pub enum Pod {
    /// List pods
    #[command(alias = "ls")]
    List(list::List),
    /// Show a pod and its instances
    #[command(alias = "get")]
    Show(show::Show),
    /// Create a pod from a file
    #[command(alias = "create")]
    Add(add::Add),
    /// Update a pod from a file
    Update(update::Update),
    /// Kill a pod's instances so that they are replaced
    Kill(kill::Kill),
    /// Remove a pod and all its instances
    #[command(aliases = ["delete", "rm", "destroy"])]
    Remove(remove::Remove),
    /// List the versions of a pod
    #[command(alias = "history")]
    Versions(versions::Versions),
    /// Show the status of each container in a pod
    Status(status::Status),
}

impl Pod {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Add(it) => it.run(session).await,
            Self::Update(it) => it.run(session).await,
            Self::Kill(it) => it.run(session).await,
            Self::Remove(it) => it.run(session).await,
            Self::Versions(it) => it.run(session).await,
            Self::Status(it) => it.run(session).await,
        }
    }
}

/// Returns the API path of a pod.
fn path(id: &str) -> String {
    format!("/v2/pods{}", text::app_id(id))
}

/// Fetches a pod's status, both parsed and as raw JSON.
async fn fetch(session: &Session<'_>, id: &str) -> Result<(PodStatus, Value)> {
    session.request::<PodStatus>(Request::get(format!("{}::status", path(id)))).await
}

/// Records an accepted change. The deployment ID comes from a response header.
pub(crate) fn accepted(session: &Session<'_>, id: &str, version: &str, did: &'static str) -> Accepted {
    let deployment_id = session.take_deployment().unwrap_or_default();
    let result = DeploymentResult { deployment_id, version: version.to_owned() };
    Accepted::new(text::app_id(id), result, did)
}

/// Formats the stable and desired instance counts.
pub(crate) fn counts(pod: &PodStatus) -> String {
    let stable = pod.instances.iter().filter(|it| it.status == "STABLE").count();
    format!("{stable}/{}", pod.spec.scaling.instances)
}

/// Converts `STABLE` to `Stable`, with its color.
fn status_label(status: &str) -> (String, Tone) {
    let tone = match status {
        "STABLE" => Tone::Good,
        "STAGING" | "PENDING" => Tone::Busy,
        "DEGRADED" => Tone::Bad,
        _ => Tone::Muted,
    };
    let mut letters = status.chars();
    let first = letters.next().map(String::from).unwrap_or_default();
    (first + &letters.as_str().to_lowercase(), tone)
}

/// Lists the images of a pod's containers.
fn images(pod: &Definition) -> String {
    let image = |it: &wire::v2::PodContainer| it.image.as_ref().map_or("-".to_owned(), |it| it.id.clone());
    pod.containers.iter().map(image).collect::<Vec<_>>().join(",")
}
