//! `ekiden task kill`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::volume::notice;
use crate::commands::change::{self, Accepted, Wait};
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use wire::v2::{DeploymentResult, TaskList};

/// Kill tasks so that they are replaced.
#[derive(Clone, Debug, Args)]
pub struct Kill {
    /// Task IDs or ID suffixes, as shown by `ekiden task list`
    #[arg(required = true, value_name = "TASK", value_parser = text::id)]
    ids: Vec<String>,
    /// Scale down instead of replacing the killed tasks
    #[arg(long)]
    scale: bool,
    /// With --scale, override a running deployment
    #[arg(long, requires = "scale")]
    force: bool,
    /// Also destroy the tasks' persistent volumes
    #[arg(long, conflicts_with = "scale")]
    wipe: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Kill {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (all, _) = session.request::<TaskList>(Request::get("/v2/tasks")).await?;
        let mut ids = Vec::new();
        let mut apps = Vec::new();
        for typed in &self.ids {
            let found: Vec<_> = all.tasks.iter().filter(|it| it.id.ends_with(typed.as_str())).collect();
            match found[..] {
                [task] => {
                    ids.push(task.id.clone());
                    apps.push(task.app_id.clone());
                }
                [] => return Err(super::unknown(typed)),
                _ => {
                    return Err(Error::new(
                        Kind::Usage,
                        format!("`{typed}` is ambiguous: it matches {} tasks", found.len()),
                    ));
                }
            }
        }
        if self.wipe {
            notice::confirm_wipe(session, &ids).await?;
        }
        let request = Request::post("/v2/tasks/delete", serde_json::json!({ "ids": ids }).to_string());
        if !self.scale {
            let request = request.with_flag("wipe", self.wipe);
            let (killed, value) = session.request::<TaskList>(request).await?;
            super::warn_of_unused_wait(session, &self.wait);
            let reported = super::report_killed(session, &killed, &value);
            ids.retain(|id| !killed.tasks.iter().any(|it| it.id == *id));
            if !ids.is_empty() {
                return Err(Error::new(
                    Kind::NotFound,
                    format!("not killed, because already gone: {}", ids.join(", ")),
                ));
            }
            return reported;
        }
        let request = request.with("scale", "true").with_flag("force", self.force);
        let (result, _) = session.request::<DeploymentResult>(request).await?;
        apps.sort_unstable();
        apps.dedup();
        let accepted = apps.into_iter().map(|app| Accepted::new(app, result.clone(), "scaled")).collect();
        change::finish(session, accepted, &self.wait).await
    }
}
