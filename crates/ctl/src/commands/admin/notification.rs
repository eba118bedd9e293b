//! `ekiden notification`.

use super::settings;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Cell, Tone};
use clap::Subcommand;
use serde_json::json;
use wire::v3::{NotificationChannel, NotificationTest};

const NO_CHANNELS: &str = "no notification channels; add one with `ekiden cluster settings set --notify URL`";

/// The subcommands of `ekiden notification`.
#[derive(Clone, Debug, Subcommand)]
pub enum Notification {
    /// List the channels and the results of their last messages
    List,
    /// Send a test message, and report whether it was accepted
    Test {
        /// The channel's name [default: every channel]
        channel: Option<String>,
    },
    /// Remove a channel and its undelivered messages
    Remove {
        /// The channel's name
        channel: String,
    },
}

impl Notification {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List => {
                let (settings, json) = settings::fetch(session, false).await?;
                let channels = (&settings.notifications.channels[..], &json["notifications"]["channels"]);
                let heading = ["NAME", "KIND", "PROJECTS", "SEVERITY", "PENDING", "LAST MESSAGE"];
                session.list(channels, |_| true, (&heading, row), NO_CHANNELS)
            }
            Self::Test { channel } => test(session, channel.as_ref()).await,
            Self::Remove { channel } => {
                session.confirm(&format!("Remove the notification channel {channel}?"))?;
                let body = json!({ "notifications": { "removeChannel": channel } });
                session.request_empty(Request::patch(settings::PATH, body.to_string())).await?;
                session.note(&format!("removed the notification channel {channel}"));
                Ok(())
            }
        }
    }
}

fn row(_: &Session<'_>, channel: &NotificationChannel) -> Vec<Cell> {
    let projects = if channel.projects.is_empty() { "all".to_owned() } else { channel.projects.join(",") };
    let (pending, last) = (channel.pending.to_string(), settings::describe_delivery(&channel.delivery));
    [&channel.name, &channel.kind, &projects, &channel.severity, &pending, &last].map(Cell::from).into()
}

async fn test(session: &mut Session<'_>, only: Option<&String>) -> Result<()> {
    // Only listed names are requested, so that a URL given by mistake does not reach the audit log.
    let mut channels = settings::fetch(session, false).await?.0.notifications.channels;
    channels.retain(|channel| only.is_none_or(|name| *name == channel.name));
    if channels.is_empty() {
        let unknown = "no notification channel has this name; see `ekiden notification list`";
        return Err(Error::new(Kind::NotFound, if only.is_some() { unknown } else { NO_CHANNELS }));
    }
    let (mut results, mut failures) = (Vec::new(), Vec::new());
    for NotificationChannel { name, .. } in channels {
        let request = Request::post(format!("/v3/notifications/{name}/test"), "");
        let (result, json) = session.request::<NotificationTest>(request).await?;
        if result.delivered {
            session.note_toned("✓ ", Tone::Good, &format!("{name} accepted the test message"));
        } else {
            failures.push(format!("the test message to {name} failed: {}", result.error.unwrap_or_default()));
        }
        results.push(json);
    }
    if session.is_json() {
        session.json(&results)?;
    }
    if failures.is_empty() { Ok(()) } else { Err(Error::new(Kind::Failed, failures.join("; "))) }
}
