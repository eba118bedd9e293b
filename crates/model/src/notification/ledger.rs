//! A channel's sent and pending notifications. It holds keys and IDs, which are worded when they are sent.

use crate::{AppId, ClusterTime, DeploymentId, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Further events are only counted.
pub const EVENTS_PER_MESSAGE_MAX: usize = 50;

/// The replicated record of one channel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ledger {
    /// The index of the log entry that created or last updated it.
    pub revision: u64,
    /// The failed deployments and failovers up to this log index are announced.
    pub cursor: u64,
    /// The incidents that are announced and not resolved, oldest first.
    pub incidents: Vec<Incident>,
    /// The events of the next message.
    pub waiting: Events,
    /// The message that is sent until the channel accepts it.
    pub outgoing: Option<Message>,
}

/// The log index at which an incident was decided, and its number among those of that decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct IncidentId(pub u64, pub u32);

/// Related problems that are announced and resolved together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub id: IncidentId,
    /// The key of the problem that its message named.
    pub key: String,
    pub is_critical: bool,
    pub since: Timestamp,
    pub announced: ClusterTime,
    /// The keys of its problems that have been listed on their own.
    pub causes: BTreeSet<String>,
    /// The keys of those that have been listed only under a cause.
    pub effects: BTreeSet<String>,
    /// The databases that failed over as it began.
    pub failovers: BTreeSet<AppId>,
}

/// A batch of events that no longer changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The index of the log entry that created it.
    pub id: u64,
    pub at: Timestamp,
    pub events: Events,
}

/// A bounded list of events, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Events {
    pub listed: Vec<Announcement>,
    pub omitted: u64,
}

/// One event of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcement {
    pub incident: IncidentId,
    pub topic: Topic,
    pub is_critical: bool,
    pub since: Timestamp,
    /// See [`Incident::failovers`].
    pub failovers: BTreeSet<AppId>,
}

/// What happened. A string is the key of a problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Topic {
    Opened(String),
    /// An incident that was announced as a warning is now critical.
    Escalated(String),
    Resolved(String),
    DeploymentFailed(DeploymentId, AppId),
    Failover(AppId),
}

/// The leader's change of a [`Ledger`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LedgerChange {
    Update(LedgerUpdate),
    /// The channel accepted the message with this ID.
    Delivered(u64),
    /// The leader no longer tries to send the message with this ID. The next one counts its events as omitted.
    Expired(u64),
}

/// The result of comparing a ledger with the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerUpdate {
    /// The [`Ledger::revision`] that it was decided for.
    pub revision: u64,
    pub cursor: u64,
    /// The new and the changed incidents.
    pub incidents: Vec<Incident>,
    pub resolved: BTreeSet<IncidentId>,
    pub events: Events,
    /// Whether the waiting events become the outgoing message.
    pub sends: bool,
}

impl Ledger {
    /// Returns the ledger of a channel that the entry at `index` adds.
    pub fn new(index: u64) -> Self {
        Self { revision: index, cursor: index, ..Self::default() }
    }

    /// Returns the number of events that the channel has not received.
    pub fn n_pending(&self) -> u64 {
        self.waiting.count() + self.outgoing.as_ref().map_or(0, |message| message.events.count())
    }

    /// Returns the ledger after the entry at `index`, or `None` if the change is outdated or repeated.
    pub fn changed(&self, change: LedgerChange, index: u64, at: Timestamp) -> Option<Self> {
        let mut new = self.clone();
        match change {
            LedgerChange::Update(update) if update.revision != self.revision => return None,
            LedgerChange::Update(update) => new.update(update, index, at),
            LedgerChange::Delivered(id) => {
                new.outgoing.take_if(|message| message.id == id)?;
            }
            LedgerChange::Expired(id) => {
                new.waiting.omitted += new.outgoing.take_if(|message| message.id == id)?.events.count();
            }
        }
        Some(new)
    }

    fn update(&mut self, update: LedgerUpdate, index: u64, at: Timestamp) {
        (self.revision, self.cursor) = (index, update.cursor);
        for incident in update.incidents {
            match self.incidents.binary_search_by_key(&incident.id, |known| known.id) {
                Ok(position) => self.incidents[position] = incident,
                Err(position) => self.incidents.insert(position, incident),
            }
        }
        self.incidents.retain(|incident| !update.resolved.contains(&incident.id));
        self.waiting.omitted += update.events.omitted;
        for event in update.events.listed {
            self.waiting.push(event);
        }
        if update.sends && self.outgoing.is_none() {
            self.outgoing = Some(Message { id: index, at, events: std::mem::take(&mut self.waiting) });
        }
    }
}

impl Events {
    pub const fn count(&self) -> u64 {
        self.listed.len() as u64 + self.omitted
    }

    /// Adds an event. If there are too many, omits the newest of the least urgent ones.
    pub fn push(&mut self, event: Announcement) {
        self.listed.push(event);
        if self.listed.len() > EVENTS_PER_MESSAGE_MAX {
            let least = self.listed.iter().enumerate().rev().min_by_key(|(_, event)| event.urgency());
            let position = least.map_or(0, |(position, _)| position);
            self.listed.remove(position);
            self.omitted += 1;
        }
    }
}

impl Announcement {
    const fn urgency(&self) -> (bool, bool) {
        (!matches!(self.topic, Topic::Resolved(_)), self.is_critical)
    }
}

impl fmt::Display for IncidentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0, self.1)
    }
}
