//! `ekiden group show`.

use super::{EMBEDDED, Info};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::pod;
use crate::commands::history;
use crate::commands::inspect::status;
use crate::error::Result;
use crate::output::table::{Card, Cell, Table, Tone};
use crate::text;
use clap::Args;
use std::collections::BTreeMap;
use wire::v3::AppStatus;

/// Show a group and its contents, at any depth.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// The group, such as /demo
    #[arg(value_parser = text::id)]
    id: String,
    /// Print the definition of this version instead
    #[arg(long, alias = "group-version", value_name = "VERSION")]
    version: Option<String>,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if let Some(version) = &self.version {
            let path = format!("{}/versions/{version}", super::path(&self.id));
            return history::definition(session, path).await;
        }
        let request = Request::get(super::path(&self.id));
        let request = EMBEDDED.into_iter().fold(request, |request, it| request.with("embed", it));
        let (info, value) = session.request::<Info>(request).await?;
        if session.is_json() {
            return session.json(&value);
        }
        let how = status::in_group(session, &self.id).await?;
        let version = info.version.as_deref().unwrap_or("-");
        let age = session.age(version);
        if session.is_human_readable() {
            let mut head = vec![format!("version {version} ({age} ago)").into()];
            if !info.dependencies.is_empty() {
                head.push(format!("depends on {}", info.dependencies.join(", ")).into());
            }
            session.card(&Card::new(&info.id, head))?;
        }
        let mut table = Table::new(&["ID", "KIND", "RUNNING", "STATUS", "VERSION"]);
        for group in info.all() {
            for it in &group.apps {
                let running = format!("{}/{}", it.tasks_running, it.app.instances);
                table.row(row(session, [&it.app.id, "app", &running], &how, &it.app.version));
            }
            for it in &group.pods {
                let running = pod::counts(it);
                table.row(row(session, [&it.id, "pod", &running], &how, &it.spec.version));
            }
        }
        session.table(&table, "The group is empty.")
    }
}

fn row(session: &Session<'_>, cells: [&str; 3], how: &BTreeMap<String, AppStatus>, version: &str) -> Vec<Cell> {
    let [id, kind, running] = cells;
    vec![
        id.into(),
        kind.into(),
        Cell::right(running),
        status::cell_of(how, id),
        Cell::toned(session.age(version), Tone::Muted),
    ]
}
