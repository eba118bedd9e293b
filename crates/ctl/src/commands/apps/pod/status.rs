//! `ekiden pod status`.

use crate::client::session::Session;
use crate::commands::apps::task;
use crate::error::Result;
use crate::output::table::{Cell, Table, Tone};
use crate::text;
use clap::Args;
use wire::v2::ContainerStatus;

/// Show the status of each container in a pod.
#[derive(Clone, Debug, Args)]
pub struct Status {
    /// The pod, such as /demo/web
    #[arg(value_parser = text::id)]
    id: String,
}

impl Status {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (pod, value) = super::fetch(session, &self.id).await?;
        if session.is_json() {
            return session.json(&value);
        }
        let mut table = Table::new(&["INSTANCE", "CONTAINER", "NODE", "PORTS", "STATE", "HEALTH", "AGE"]);
        for instance in &pod.instances {
            let id = if session.is_wide() { instance.id.as_str() } else { text::short_id(&instance.id) };
            for it in &instance.containers {
                let (health, tone) = health(it);
                table.row(vec![
                    id.into(),
                    (&it.name).into(),
                    instance.agent_id.as_deref().unwrap_or("-").into(),
                    ports(it).into(),
                    task::state(&it.status).into(),
                    Cell::toned(health, tone),
                    Cell::toned(session.age(&it.status_since), Tone::Muted),
                ]);
            }
        }
        session.table(&table, "The pod has no instances. If it is waiting to launch, `ekiden queue` shows why.")
    }
}

fn ports(it: &ContainerStatus) -> String {
    let ports: Vec<_> = it.endpoints.iter().filter_map(|it| it.allocated_host_port).map(|it| it.to_string()).collect();
    if ports.is_empty() { "-".to_owned() } else { ports.join(",") }
}

fn health(it: &ContainerStatus) -> (&'static str, Tone) {
    match it.conditions.iter().find(|it| it.name == "healthy").map(|it| it.value.as_str()) {
        Some(_) if it.status == task::UNREACHABLE => ("unknown", Tone::Muted),
        Some("true") => ("healthy", Tone::Good),
        Some(_) => ("unhealthy", Tone::Bad),
        None => ("-", Tone::Muted),
    }
}
