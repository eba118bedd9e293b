//! `ekiden task list`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;
use wire::v2::TaskList;

/// List the tasks of one app or of all apps.
#[derive(Clone, Debug, Args)]
pub struct List {
    /// List only this app's tasks
    #[arg(value_parser = text::id)]
    pub(in crate::commands) app: Option<String>,
}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = match &self.app {
            Some(app) => format!("/v2/apps{}/tasks", text::app_id(app)),
            None => "/v2/tasks".to_owned(),
        };
        let (list, value) = session.request::<TaskList>(Request::get(path)).await?;
        if session.is_json() {
            return session.json(&value["tasks"]);
        }
        let table = super::table(session, &list.tasks);
        session.table(&table, "No tasks. `ekiden status` shows why an app has none.")
    }
}
