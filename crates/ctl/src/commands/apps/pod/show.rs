//! `ekiden pod show`.

use crate::client::session::Session;
use crate::commands::history;
use crate::commands::inspect::status;
use crate::error::Result;
use crate::output::table::{Card, Cell, Table, Tone};
use crate::text;
use clap::Args;
use wire::v2::{PodCommand, PodContainer, PodStatus};
use wire::v3::AppSummary;

/// Show a pod and its instances.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// The pod, such as /demo/web
    #[arg(value_parser = text::id)]
    id: String,
    /// Print the definition of this version instead
    #[arg(long, value_name = "VERSION")]
    version: Option<String>,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = super::path(&self.id);
        if self.version.is_some() || session.is_json() {
            let path = self.version.as_ref().map_or(path.clone(), |it| format!("{path}::versions/{it}"));
            return history::definition(session, path).await;
        }
        let (pod, _) = super::fetch(session, &self.id).await?;
        let (summary, _) = status::summary(session, &self.id).await?;
        let card = card(session, &pod, &summary);
        session.card(&card)?;
        if pod.instances.is_empty() || !session.is_human_readable() {
            return Ok(());
        }
        session.data("\n")?;
        let mut table = Table::new(&["ID", "NODE", "STATUS", "SINCE", "ADDRESS"]);
        for it in &pod.instances {
            let (status, tone) = super::status_label(&it.status);
            let addresses: Vec<&str> = it.networks.iter().flat_map(|it| &it.addresses).map(String::as_str).collect();
            table.row(vec![
                if session.is_wide() { it.id.as_str() } else { text::short_id(&it.id) }.into(),
                it.agent_id.as_deref().unwrap_or("-").into(),
                Cell::toned(status, tone),
                Cell::toned(session.age(&it.status_since), Tone::Muted),
                if addresses.is_empty() { "-".to_owned() } else { addresses.join(",") }.into(),
            ]);
        }
        session.table(&table, "")
    }
}

fn card(session: &Session<'_>, pod: &PodStatus, summary: &AppSummary) -> Card {
    let now_ms = session.now_ms();
    let spec = &pod.spec;
    let mut card = status::card(summary);
    let mut field = |name, value: String| card.field(name, value);
    for it in &spec.containers {
        field("container", container(it));
    }
    for it in &spec.networks {
        field("network", it.name.clone().unwrap_or_else(|| it.mode.clone()));
    }
    field("version", format!("{} ({} ago)", spec.version, text::age(now_ms, &spec.version)));
    if !spec.labels.is_empty() {
        let labels: Vec<_> = spec.labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
        field("labels", labels.join(" "));
    }
    if let Some(restarts) = status::restarts(session, &summary.how) {
        field("restarts", restarts);
    }
    for it in &pod.termination_history {
        let message = it.message.as_deref().unwrap_or("reason unknown");
        field("exited|ended", format!("{} ago: {message}", text::age(now_ms, &it.terminated_at)));
    }
    if let Some(next) = status::explain_command(summary) {
        field("why", format!("run `{next}` for the cause and a fix"));
    }
    card
}

/// Formats a container: `web  nginx:1.25  0.1 cpus, 32M  http:80`.
fn container(it: &PodContainer) -> String {
    let what = match (&it.image, &it.exec) {
        (Some(image), _) => image.id.clone(),
        (None, Some(exec)) => match &exec.command {
            PodCommand::Shell { shell } => shell.clone(),
            PodCommand::Argv { argv } => argv.join(" "),
        },
        (None, None) => "-".to_owned(),
    };
    let (cpus, memory) = (text::number(it.resources.cpus.0), text::mebibytes(it.resources.mem.0));
    let endpoints = it.endpoints.iter().map(|it| match it.container_port.or(it.host_port) {
        Some(port) => format!("  {}:{port}", it.name),
        None => format!("  {}", it.name),
    });
    format!("{}  {what}  {cpus} cpus, {memory}{}", it.name, endpoints.collect::<String>())
}
