//! `ekiden group`.

mod add;
mod list;
mod remove;
mod scale;
mod show;
mod update;
mod versions;

use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Subcommand;
use serde::Deserialize;
use wire::v2::{AppInfo, PodStatus};

/// The subcommands of `ekiden group`.
#[derive(Clone, Debug, Subcommand)]
pub enum Group {
    /// List groups
    #[command(alias = "ls")]
    List(list::List),
    /// Show a group and its contents
    #[command(alias = "get")]
    Show(show::Show),
    /// Create a group from a file
    #[command(alias = "create")]
    Add(add::Add),
    /// Update a group with key=value pairs or from a file
    Update(update::Update),
    /// Scale every app in a group by a factor
    Scale(scale::Scale),
    /// Remove a group and everything in it
    #[command(aliases = ["delete", "rm"])]
    Remove(remove::Remove),
    /// List the versions of a group
    #[command(alias = "history")]
    Versions(versions::Versions),
}

impl Group {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Add(it) => it.run(session).await,
            Self::Update(it) => it.run(session).await,
            Self::Scale(it) => it.run(session).await,
            Self::Remove(it) => it.run(session).await,
            Self::Versions(it) => it.run(session).await,
        }
    }
}

/// The `embed` parameters for showing a group.
const EMBEDDED: [&str; 5] = ["group.groups", "group.apps", "group.apps.counts", "group.apps.deployments", "group.pods"];

/// The displayed fields of a group (RAML `GroupInfo`).
#[derive(Debug, Deserialize)]
struct Info {
    id: String,
    #[serde(default)]
    apps: Vec<AppInfo>,
    #[serde(default)]
    pods: Vec<PodStatus>,
    #[serde(default)]
    groups: Vec<Info>,
    #[serde(default)]
    dependencies: Vec<String>,
    #[serde(default)]
    version: Option<String>,
}

impl Info {
    /// Returns this group and all its descendants.
    fn all(&self) -> Vec<&Self> {
        std::iter::once(self).chain(self.groups.iter().flat_map(Self::all)).collect()
    }

    /// Returns the IDs of all apps and pods, at any depth.
    fn members(&self) -> Vec<String> {
        let own = |it: &Self| {
            let apps = it.apps.iter().map(|it| it.app.id.clone());
            apps.chain(it.pods.iter().map(|it| it.id.clone())).collect::<Vec<_>>()
        };
        self.all().into_iter().flat_map(own).collect()
    }
}

/// Returns the API path of a group.
fn path(id: &str) -> String {
    match text::app_id(id).as_str() {
        "/" => "/v2/groups".to_owned(),
        id => format!("/v2/groups{id}"),
    }
}
