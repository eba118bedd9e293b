//! `ekiden task stop`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::volume::notice;
use crate::error::Result;
use crate::text;
use clap::Args;
use serde_json::json;
use wire::v2::{TaskList, TaskSingle};

/// Kill one task so that it is replaced.
#[derive(Clone, Debug, Args)]
pub struct Stop {
    /// A task ID or ID suffix, as shown by `ekiden task list`
    #[arg(value_name = "TASK", value_parser = text::id)]
    id: String,
    /// Also destroy the task's persistent volumes
    #[arg(long)]
    wipe: bool,
}

impl Stop {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (task, _) = super::find(session, &self.id).await?;
        if self.wipe {
            notice::confirm_wipe(session, &[&task.id]).await?;
        }
        let request = Request::delete(format!("/v2/apps{}/tasks/{}", task.app_id, task.id));
        let (killed, value) = session.request::<TaskSingle>(request.with_flag("wipe", self.wipe)).await?;
        let value = json!({ "tasks": [value["task"]] });
        super::report_killed(session, &TaskList { tasks: vec![killed.task] }, &value)
    }
}
