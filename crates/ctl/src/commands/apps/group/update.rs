//! `ekiden group update`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::app;
use crate::commands::apps::volume::notice;
use crate::commands::change::{self, Accepted, Wait};
use crate::error::Result;
use crate::manifest::file::{self, Strictness};
use crate::output::table::{Cell, Table};
use crate::text;
use clap::Args;
use serde::Deserialize;
use serde_json::Value;
use wire::v2::{DeploymentResult, DeploymentStep};

/// Update a group with key=value pairs or from a file. Each field that you set is replaced whole.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Update {
    /// The group, such as /demo
    #[arg(value_parser = text::id)]
    id: String,
    /// The fields to set
    #[arg(value_name = "KEY=VALUE")]
    properties: Vec<String>,
    /// A YAML or JSON file with the Marathon fields to change; `-` reads stdin, the default without KEY=VALUE
    #[arg(short, long, conflicts_with = "properties")]
    file: Option<String>,
    /// Print the steps without changing anything
    #[arg(long, alias = "dryRun")]
    dry_run: bool,
    /// Change nothing unless the update removes exactly this many apps and pods
    #[arg(long, alias = "removes", value_name = "N")]
    expect_count: Option<usize>,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    care: Strictness,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
If you set `apps` or `groups`, the list is complete: anything not in it is removed. Omitted fields are unchanged. \
Without a terminal, removing more than one app requires --yes or --expect-count.";

/// The response to a dry run (RAML `DeploymentSteps`).
#[derive(Debug, Deserialize)]
struct Steps {
    steps: Vec<DeploymentStep>,
}

impl Update {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = super::path(&self.id);
        let (body, sources) = if self.properties.is_empty() {
            let source = file::changes(session, self.file.as_deref())?;
            (source.body(), vec![source])
        } else {
            let (_, now) = session.request::<Value>(Request::get(&path)).await?;
            (app::apply_assignments(&self.properties, &now)?, Vec::new())
        };
        let blame = |err| file::locate_errors(err, &sources);
        let request = self.care.apply_to(Request::put(path, body.clone()).with_flag("force", self.force));
        if self.dry_run {
            let (steps, value) = session.request::<Steps>(request.with("dryRun", "true")).await.map_err(blame)?;
            return show(session, &steps, &value["steps"]);
        }
        if self.expect_count.is_some() || may_remove(&body) {
            let dry_run = request.clone().with("dryRun", "true");
            let (steps, _) = session.request::<Steps>(dry_run).await.map_err(blame)?;
            let removed = removed(&steps);
            if self.expect_count.is_some() || !removed.is_empty() {
                let group = text::app_id(&self.id);
                notice::removal(session, &group, |app| removed.iter().any(|it| it == app)).await;
                let what = format!("Update {group}");
                session.confirm_removal(&what, &removed, self.expect_count)?;
            }
        }
        let (result, _) = session.request::<DeploymentResult>(request).await.map_err(blame)?;
        if changed_nothing(session, &result).await {
            session.note("The group already has this definition; nothing changes.");
        }
        let accepted = Accepted::new(text::app_id(&self.id), result, "updated");
        change::finish(session, vec![accepted], &self.wait).await
    }
}

/// Returns whether a deployment has no changes and created no new version. The update has been accepted, so a failed
/// query is not an error.
async fn changed_nothing(session: &Session<'_>, result: &DeploymentResult) -> bool {
    let request = Request::get(format!("/v3/deployments/{}", result.deployment_id));
    let deployment = session.request::<wire::v3::Deployment>(request).await;
    deployment.is_ok_and(|(it, _)| it.changes.is_empty() && it.version != result.version)
}

/// Returns whether an update replaces the group's contents, which can remove apps.
fn may_remove(body: &str) -> bool {
    let body: Value = serde_json::from_str(body).unwrap_or_default();
    ["apps", "groups", "pods", "version"].iter().any(|it| !body[it].is_null())
}

/// Returns the apps and pods that a dry run would remove.
fn removed(steps: &Steps) -> Vec<String> {
    let actions = steps.steps.iter().flat_map(|it| &it.actions).filter(|it| it.action.starts_with("Stop"));
    actions.filter_map(|it| it.app.clone().or_else(|| it.pod.clone())).collect()
}

fn show(session: &mut Session<'_>, steps: &Steps, value: &Value) -> Result<()> {
    if session.is_json() {
        return session.json(value);
    }
    let mut table = Table::new(&["STEP", "ACTION", "ID"]);
    for (n, step) in steps.steps.iter().enumerate() {
        for it in &step.actions {
            let id = it.app.as_ref().or(it.pod.as_ref());
            table.row(vec![
                Cell::right((n + 1).to_string()),
                (&it.action).into(),
                id.map_or("-", String::as_str).into(),
            ]);
        }
    }
    session.table(&table, "No changes.")
}
