//! `ekiden service switchover`.

use super::replicas;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::follow::operations;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::json;
use std::time::{Duration, Instant};
use wire::v3::{ReplicatedService, SwitchoverRequest};

/// Make a standby the primary of a replicated service.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Switchover {
    /// The service, such as /shop/db
    #[arg(value_name = "SERVICE", value_parser = text::id)]
    pub(super) id: String,
    /// The node of the new primary [default: the synchronous standby with the least lag]
    #[arg(long, value_name = "NODE", value_parser = text::id)]
    to: Option<String>,
    /// While the primary is down, promote a replica even if it lacks acknowledged commits
    #[arg(long, requires = "to")]
    force: bool,
    /// Stop waiting after this time; the switchover continues
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = wire::time::parse_duration)]
    timeout: Duration,
}

const AFTER_HELP: &str = "\
The primary shuts down, the standby takes over, and the former primary becomes a standby. Open connections are closed, \
and new ones wait for the new primary. After `--force`, the volumes of all other replicas are retained until you \
remove them, and new standbys copy the new primary.";

impl Switchover {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let before = replicas::find(session, &self.id).await?;
        let (id, from) = (&before.app, primary_node(&before));
        if let Some(node) = from.filter(|node| self.to.as_deref() == Some(node) && before.phase == "serving") {
            session.note(&format!("the primary of {id} is already on {node}"));
            return change::done(session, "succeeded");
        }
        if self.force {
            session.confirm(&format!("Promote this replica of {id}, even if that loses acknowledged commits?"))?;
        }
        let body = json!(SwitchoverRequest { to: self.to.clone(), force: self.force }).to_string();
        let begun = Instant::now();
        let (started, _) =
            session.request::<ReplicatedService>(Request::post(format!("/v3/switchovers{id}"), body)).await?;
        let hint = format!("run `ekiden service replicas {id}`");
        let ended =
            operations::until_ended(session, started.operation.as_deref(), Some(self.timeout), async |session, _| {
                let found = replicas::fetch(session, id).await?.into_iter().find(|service| service.app == *id);
                let current =
                    found.ok_or_else(|| Error::new(Kind::Superseded, format!("{id} no longer has replicas")))?;
                Ok((current.phase == "serving").then_some(current))
            });
        let Some(current) = ended.await? else {
            let what = format!("the switchover of {id} has not finished after {}", text::duration(self.timeout));
            return Err(Error::new(Kind::TimedOut, what).hint(hint));
        };
        let node = primary_node(&current).unwrap_or_default();
        if from == Some(node) || self.to.as_deref().is_some_and(|to| to != node) {
            let what = format!("the standby did not take over; the primary of {id} is on {node}");
            return Err(Error::new(Kind::Failed, what).hint(hint));
        }
        session.note_toned(
            "✓ ",
            Tone::Good,
            &format!("the primary of {id} is on {node}  {}", text::duration(begun.elapsed())),
        );
        change::done(session, "succeeded")
    }
}

fn primary_node(service: &ReplicatedService) -> Option<&str> {
    replicas::primary(service).map(|primary| primary.node.as_str())
}
