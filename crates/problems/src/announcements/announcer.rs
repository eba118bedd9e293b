//! Decides the next change of a channel's ledger.

use super::facts::Occurrence;
use super::incidents::{HOLD_MS, MEMBERS_MAX, Review, Timers, is_in_onset};
use super::view::View;
use super::wording;
use model::ClusterTime;
use model::notification::{Announcement, IncidentId, Ledger, LedgerUpdate, Topic};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use wire::v3::NotificationEvent;

/// How long a failover or a failed deployment waits for the announcement of a problem with the same app.
const RELATED_WAIT_MS: u64 = 40_000;

/// The least time between two messages. ntfy, the strictest service, allows one request every five seconds.
const GAP_MS: u64 = 10_000;

/// So many events within the window are a storm, in which messages have the longer gap.
const STORM_EVENTS: u64 = 50;
const STORM_WINDOW_MS: u64 = 600_000;
const STORM_GAP_MS: u64 = 60_000;

/// Makes the decisions for one channel during one leader term.
#[derive(Debug, Default)]
pub struct Announcer {
    timers: Timers,
    /// When each occurrence after the ledger's cursor was first seen, by log index.
    first_seen: BTreeMap<u64, ClusterTime>,
    /// The time and the number of events of each recent message.
    recent: VecDeque<(ClusterTime, u64)>,
    /// The cause of each undelivered incident, which may have left the list by the time that the channel works.
    causes: BTreeMap<IncidentId, String>,
}

impl Announcer {
    /// Returns the update that the ledger needs, if any. If it is not applied, a later call decides it again.
    pub fn decide(&mut self, view: &View<'_>, ledger: &Ledger) -> Option<LedgerUpdate> {
        let unchanged = LedgerUpdate { revision: ledger.revision, cursor: ledger.cursor, ..LedgerUpdate::default() };
        let (mut update, mut review) = (unchanged.clone(), self.timers.review(view, &ledger.incidents));
        self.announce_occurrences(view, &mut review, &mut update);
        for (position, topic) in review.news {
            let incident = &review.incidents[position];
            if matches!(topic, Topic::Resolved(_)) {
                update.resolved.insert(incident.id);
            }
            let (is_critical, since, failovers) = (incident.is_critical, incident.since, incident.failovers.clone());
            update.events.push(Announcement { incident: incident.id, topic, is_critical, since, failovers });
        }
        for (position, incident) in review.incidents.into_iter().enumerate() {
            if ledger.incidents.get(position) != Some(&incident) && !update.resolved.contains(&incident.id) {
                update.incidents.push(incident);
            }
        }
        self.remember_causes(view, ledger, &update);
        // The gap counts from the delivery, which retries may delay.
        if let Some((at, _)) = self.recent.back_mut().filter(|_| ledger.outgoing.is_some()) {
            *at = view.facts.now;
        }
        let n_events = ledger.waiting.count() + update.events.count();
        update.sends = n_events > 0 && ledger.outgoing.is_none() && self.take_turn(n_events, view.facts.now);
        (update != unchanged).then_some(update)
    }

    /// Returns an event as the channel receives it. `ui_url` is the address of the web UI, without `/ui`.
    pub fn describe(&self, view: &View<'_>, event: &Announcement, ui_url: &str) -> NotificationEvent {
        wording::describe(view, event, self.causes.get(&event.incident).map(String::as_str), ui_url)
    }

    fn remember_causes(&mut self, view: &View<'_>, ledger: &Ledger, update: &LedgerUpdate) {
        let earlier = std::mem::take(&mut self.causes);
        let outgoing = ledger.outgoing.iter().map(|message| &message.events);
        for event in outgoing.chain([&ledger.waiting, &update.events]).flat_map(|events| &events.listed) {
            if let Topic::Opened(key) | Topic::Escalated(key) = &event.topic
                && let Some(cause) = earlier.get(&event.incident).cloned().or_else(|| wording::cause(view, key))
            {
                self.causes.insert(event.incident, cause);
            }
        }
    }

    /// Advances the cursor up to the first occurrence that must still wait.
    fn announce_occurrences(&mut self, view: &View<'_>, review: &mut Review, update: &mut LedgerUpdate) {
        let (now, cursor) = (view.facts.now, update.cursor);
        self.first_seen.retain(|entry, _| *entry > cursor);
        let (mut ready, mut first_waiting) = (Vec::new(), u64::MAX);
        for occurrence in view.facts.occurrences.iter().filter(|occurrence| occurrence.entry > cursor) {
            let age_ms = now.since_ms(*self.first_seen.entry(occurrence.entry).or_insert(now));
            let topic = topic_of(view, review, occurrence);
            let mut groups = view.groups.iter().zip(&review.owners);
            let expects_incident =
                groups.any(|(group, owner)| owner.is_none() && occurrence.apps.iter().any(|app| group.concerns(app)));
            if topic.is_some() && age_ms < if expects_incident { RELATED_WAIT_MS } else { HOLD_MS } {
                first_waiting = first_waiting.min(occurrence.entry);
            }
            ready.push((occurrence, topic));
        }
        ready.retain(|(occurrence, _)| occurrence.entry < first_waiting);
        for (number, (occurrence, topic)) in (review.incidents.len() as u32..).zip(ready) {
            update.cursor = occurrence.entry;
            // An occurrence on its own is a warning.
            if let Some(topic) = topic.filter(|_| !view.channel.only_critical) {
                let (incident, since) = (IncidentId(view.facts.state.index(), number), occurrence.at);
                update.events.push(Announcement {
                    incident,
                    topic,
                    is_critical: false,
                    since,
                    failovers: BTreeSet::new(),
                });
            }
        }
    }

    /// Returns whether the channel may get a message now, and if so counts it.
    fn take_turn(&mut self, n_events: u64, now: ClusterTime) -> bool {
        self.recent.retain(|(at, _)| now.since_ms(*at) < STORM_WINDOW_MS);
        let is_storm = self.recent.iter().map(|(_, count)| count).sum::<u64>() >= STORM_EVENTS;
        let gap_ms = if is_storm { STORM_GAP_MS } else { GAP_MS };
        let is_free = self.recent.back().is_none_or(|(at, _)| now.since_ms(*at) >= gap_ms);
        if is_free {
            self.recent.push_back((now, n_events));
        }
        is_free
    }
}

/// Returns the topic of an occurrence's own event. It has none if it is outside the channel's projects, or if it is a
/// failover at the onset of an incident, to which it is then added.
fn topic_of(view: &View<'_>, review: &mut Review, occurrence: &Occurrence) -> Option<Topic> {
    let app = occurrence.apps.iter().find(|app| view.channel.covers(app.as_str()))?;
    if let Some(deployment) = occurrence.deployment {
        return Some(Topic::DeploymentFailed(deployment, app.clone()));
    }
    let related = view.groups.iter().zip(&review.owners).filter(|(group, _)| group.concerns(app));
    for position in related.filter_map(|(_, owner)| *owner) {
        let incident = &mut review.incidents[position];
        if is_in_onset(incident, view.facts.now) && incident.failovers.len() < MEMBERS_MAX {
            incident.failovers.insert(app.clone());
            return None;
        }
    }
    Some(Topic::Failover(app.clone()))
}
