//! The notification channels and the heartbeat, which are part of the cluster settings.

use crate::{Ciphertext, PathId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The leader compares the list of problems with each channel's ledger every second.
pub const CHANNELS_MAX: usize = 16;

/// Longer than a host takes to reboot, so that one that keeps crashing is one incident.
const RESOLVE_AFTER_S: u64 = 300;

/// Where the cluster sends notifications.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotificationSettings {
    pub channels: BTreeMap<String, Channel>,
    /// The URL that the leader requests while it has a quorum.
    pub heartbeat: Option<Ciphertext>,
    /// The address of the web UI in links.
    pub ui_url: Option<String>,
    resolve_after_s: Option<u64>,
}

/// A destination of notifications.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Channel {
    pub kind: ChannelKind,
    pub url: Ciphertext,
    /// Set for a webhook.
    pub signing_secret: Option<Ciphertext>,
    /// The only projects that it is notified of. If empty, it is notified of everything.
    pub projects: Vec<PathId>,
    pub only_critical: bool,
}

/// The format and protocol of a channel's messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChannelKind {
    Slack,
    Discord,
    Ntfy,
    Email,
    Webhook,
}

/// A change of [`NotificationSettings`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NotificationChange {
    /// Adds or replaces a channel, if the name still stands for `replaces`.
    PutChannel {
        name: String,
        channel: Box<Channel>,
        replaces: Option<Box<Channel>>,
    },
    RemoveChannel(String),
    Heartbeat(Option<Ciphertext>),
    UiUrl(Option<String>),
    ResolveAfter {
        seconds: u64,
    },
}

/// Why a [`NotificationChange`] is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChannelError {
    #[error("the notification channel '{0}' does not exist; `ekiden notification list` shows the channels")]
    Unknown(String),
    #[error("the notification channel '{0}' was changed at the same time; try again")]
    Changed(String),
    #[error("the limit of {CHANNELS_MAX} notification channels is reached; remove one first")]
    TooMany,
}

/// Returns the path for which URLs and signing secrets are encrypted. No user can name it, because of its underscore.
pub fn secret_path() -> PathId {
    PathId::root().child("_notifications")
}

impl NotificationSettings {
    /// Returns how long a problem must stay away before it is announced as resolved.
    pub fn resolve_after_s(&self) -> u64 {
        self.resolve_after_s.unwrap_or(RESOLVE_AFTER_S)
    }

    /// Returns every encrypted value.
    pub fn secrets(&self) -> impl Iterator<Item = &Ciphertext> {
        let channels = self.channels.values();
        channels.flat_map(|channel| channel.signing_secret.iter().chain([&channel.url])).chain(&self.heartbeat)
    }

    pub(crate) fn apply(&mut self, change: NotificationChange) -> Result<(), ChannelError> {
        match change {
            NotificationChange::PutChannel { name, channel, replaces } => {
                if self.channels.get(&name) != replaces.as_deref() {
                    return Err(ChannelError::Changed(name));
                }
                if replaces.is_none() && self.channels.len() >= CHANNELS_MAX {
                    return Err(ChannelError::TooMany);
                }
                self.channels.insert(name, *channel);
            }
            NotificationChange::RemoveChannel(name) => {
                self.channels.remove(&name).ok_or(ChannelError::Unknown(name))?;
            }
            NotificationChange::Heartbeat(url) => self.heartbeat = url,
            NotificationChange::UiUrl(url) => self.ui_url = url,
            NotificationChange::ResolveAfter { seconds } => self.resolve_after_s = Some(seconds),
        }
        Ok(())
    }
}

impl Channel {
    /// Returns whether it is notified of the object with this path or name.
    pub fn covers(&self, id: &str) -> bool {
        self.projects.is_empty() || id.starts_with('/') && self.projects.iter().any(|project| project.covers(id))
    }
}

impl ChannelKind {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Slack => "slack",
            Self::Discord => "discord",
            Self::Ntfy => "ntfy",
            Self::Email => "email",
            Self::Webhook => "webhook",
        }
    }
}
