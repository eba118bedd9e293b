//! `ekiden task show`.

use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Card, Cell};
use crate::text;
use clap::Args;

/// Show a task's location and health check results.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// A task ID or ID suffix, as shown by `ekiden task list`
    #[arg(value_name = "TASK", value_parser = text::id)]
    id: String,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (task, value) = super::find(session, &self.id).await?;
        if session.is_json() {
            return session.json(&value);
        }
        let (health, tone) = super::health(&task);
        let health = if health == "-" { "" } else { health };
        let mut card = Card::new(&task.id, vec![super::state(&task.state).into(), Cell::toned(health, tone)]);
        let mut field = |name, value: &str| card.field(name, value);
        field("app", &task.app_id);
        field("node", task.slave_id.as_deref().unwrap_or("-"));
        field("host", &task.host);
        let ports: Vec<_> = task.ports.iter().map(u16::to_string).collect();
        if !ports.is_empty() {
            field("ports", &ports.join(", "));
        }
        for it in &task.ip_addresses {
            field("address", &it.ip_address);
        }
        field("version", task.version.as_deref().unwrap_or("-"));
        let age = |moment: &str| format!("{moment} ({} ago)", session.age(moment));
        for (name, moment) in [("staged", &task.staged_at), ("started", &task.started_at)] {
            if let Some(moment) = moment {
                field(name, &age(moment));
            }
        }
        for it in task.health_check_results.iter().flatten().filter(|_| task.state != super::UNREACHABLE) {
            let cause = it.last_failure_cause.as_deref().filter(|_| !it.alive);
            let n = text::number(it.consecutive_failures.0);
            let [shown, csv] = match it.alive {
                true => ["alive".to_owned(), "alive".to_owned()],
                false if super::is_unhealthy(it) => {
                    [format!("{n} consecutive failures"), format!("{n} failures in a row")]
                }
                false => ["pending".to_owned(), "not yet".to_owned()],
            }
            .map(|word| cause.map_or(word.clone(), |cause| format!("{word}: {cause}")));
            card.field("check", Cell::from(shown).in_csv(csv));
        }
        session.card(&card)
    }
}
