//! Decides which problems are one incident, and when an incident begins, escalates and ends.

use super::view::{Group, View};
use crate::Kind;
use model::ClusterTime;
use model::notification::{Incident, IncidentId, Topic};
use std::collections::{BTreeMap, BTreeSet};

/// How long a problem must be listed before it is announced. Its cause may appear in that time.
pub(super) const HOLD_MS: u64 = 15_000;

/// A shorter absence neither restarts a problem's hold nor separates an effect from its incident.
const PAUSE_MS: u64 = 30_000;

/// How long an incident may take to show its cause and its severity. Later changes of these are news.
const ONSET_MS: u64 = 120_000;

/// A new leader resolves nothing in this time, because its probes must fail several times before they count.
const NEW_LEADER_MS: u64 = 60_000;

/// Further warnings wait for a free place. Critical problems have twice the limit, so that warnings cannot block them.
const INCIDENTS_MAX: usize = 1000;

/// The limit on each of an incident's causes, effects and failovers.
pub(super) const MEMBERS_MAX: usize = 100;

/// The leader's timers for one channel. Losing them delays a message, but neither repeats nor drops one.
#[derive(Debug, Default)]
pub(super) struct Timers {
    started: Option<ClusterTime>,
    previous: ClusterTime,
    /// The problems that would be news.
    holds: BTreeMap<String, Hold>,
    gone_since: BTreeMap<String, ClusterTime>,
}

#[derive(Clone, Copy, Debug)]
struct Hold {
    listed_ms: u64,
    last_listed: ClusterTime,
}

/// A channel's incidents after a comparison with the list.
pub(super) struct Review {
    /// The ledger's incidents, resolved or not, followed by the new ones.
    pub(super) incidents: Vec<Incident>,
    /// For each group of the view, the position of its incident, if it has one.
    pub(super) owners: Vec<Option<usize>>,
    /// The position of an incident, and what happened to it.
    pub(super) news: Vec<(usize, Topic)>,
}

pub(super) const fn is_in_onset(incident: &Incident, now: ClusterTime) -> bool {
    now.since_ms(incident.announced) < ONSET_MS
}

impl Timers {
    pub(super) fn review(&mut self, view: &View<'_>, known: &[Incident]) -> Review {
        let now = view.facts.now;
        let owned = known.iter().enumerate().flat_map(|(at, incident)| keys(incident).map(move |key| (key, at)));
        let owned: BTreeMap<&str, usize> = owned.collect();
        let (mut incidents, mut owners, mut news) = (known.to_vec(), find_owners(view, known, &owned), Vec::new());
        self.holds.retain(|_, hold| now.since_ms(hold.last_listed) < PAUSE_MS);
        for (group, owner) in view.groups.iter().zip(&mut owners) {
            let has_room = incidents.len() < INCIDENTS_MAX * if group.is_critical() { 2 } else { 1 };
            if owner.is_none() && has_room && self.has_held(group, now) {
                *owner = Some(incidents.len());
                news.push((incidents.len(), Topic::Opened(group.head.key.clone())));
                incidents.push(open(view, group, incidents.len()));
            }
            let Some(position) = *owner else { continue };
            let incident = &mut incidents[position];
            absorb(incident, group, &owned);
            if group.is_critical() && !incident.is_critical {
                if !self.has_held(group, now) {
                    continue;
                }
                incident.is_critical = true;
                if !is_in_onset(incident, now) {
                    incident.key.clone_from(&group.head.key);
                    incident.announced = now;
                    news.push((position, Topic::Escalated(incident.key.clone())));
                }
            }
            for problem in group.members() {
                self.holds.remove(&problem.key);
            }
        }
        self.drop_gone_problems(view, &mut incidents);
        let resolved = incidents.iter().enumerate().filter(|(_, incident)| keys(incident).next().is_none());
        news.extend(resolved.map(|(position, incident)| (position, Topic::Resolved(incident.key.clone()))));
        self.previous = now;
        Review { incidents, owners, news }
    }

    /// Counts the time for which a group's problems are listed and not muted. Returns whether any has held.
    fn has_held(&mut self, group: &Group<'_>, now: ClusterTime) -> bool {
        let mut longest_ms = 0;
        for problem in group.members().filter(|problem| problem.mute.is_none()).take(MEMBERS_MAX) {
            let hold = self.holds.entry(problem.key.clone()).or_insert(Hold { listed_ms: 0, last_listed: now });
            hold.listed_ms += now.since_ms(hold.last_listed.max(self.previous));
            hold.last_listed = now;
            longest_ms = longest_ms.max(hold.listed_ms);
        }
        longest_ms >= HOLD_MS
    }

    /// Removes the problems that have stayed away long enough from their incidents.
    fn drop_gone_problems(&mut self, view: &View<'_>, incidents: &mut [Incident]) {
        let now = view.facts.now;
        let is_new_leader = now.since_ms(*self.started.get_or_insert(now)) < NEW_LEADER_MS;
        let resolve_after_ms = view.facts.state.node_defaults().notifications.resolve_after_s() * 1000;
        let (started, earlier) = (self.started, std::mem::take(&mut self.gone_since));
        for incident in incidents.iter_mut().filter(|incident| !is_new_leader || Some(incident.announced) > started) {
            // The apps of a rebooted node seem healthy until its Docker daemon has started.
            let is_ongoing = !keys(incident).all(|key| view.is_gone(key));
            let pause_ms = if is_ongoing { PAUSE_MS } else { resolve_after_ms.min(PAUSE_MS) };
            let mut stays = |key: &String, wait_ms: u64| {
                if !view.is_gone(key) {
                    return true;
                }
                let since = earlier.get(key).copied().unwrap_or(now);
                self.gone_since.insert(key.clone(), since);
                now.since_ms(since) < wait_ms
            };
            incident.causes.retain(|key| stays(key, resolve_after_ms));
            incident.effects.retain(|key| stays(key, pause_ms));
        }
    }
}

/// Returns the position of the incident that each group continues, if any.
fn find_owners(view: &View<'_>, known: &[Incident], owned: &BTreeMap<&str, usize>) -> Vec<Option<usize>> {
    let exact = |group: &Group<'_>| owned.get(group.head.key.as_str()).copied();
    // An incident that is still listed takes no other cause, or it could hide that cause for as long as it lasts.
    let listed: BTreeSet<usize> = view.groups.iter().filter_map(exact).collect();
    let unlisted = owned.iter().filter(|(_, position)| !listed.contains(*position));
    let families: BTreeMap<_, usize> = unlisted.filter_map(|(key, at)| Some((family(key)?, *at))).collect();
    let successor = |group: &Group<'_>| families.get(&family(&group.head.key)?).copied();
    let late_cause = |group: &Group<'_>| {
        group.effects.iter().find_map(|effect| {
            let position = *owned.get(effect.key.as_str())?;
            let incident = &known[position];
            (incident.causes.contains(&effect.key) && is_in_onset(incident, view.facts.now)).then_some(position)
        })
    };
    view.groups.iter().map(|group| exact(group).or_else(|| late_cause(group)).or_else(|| successor(group))).collect()
}

/// Returns a problem's check and subject. Problems that share these succeed each other, as when a silent node is lost.
fn family(key: &str) -> Option<(&'static str, String)> {
    let (code, subject) = key.split_once(':')?;
    Some((Kind::parse(code)?.declaration().check, subject.to_owned()))
}

fn keys(incident: &Incident) -> impl Iterator<Item = &str> {
    incident.causes.iter().chain(&incident.effects).map(String::as_str)
}

fn open(view: &View<'_>, group: &Group<'_>, number: usize) -> Incident {
    let (state, now) = (view.facts.state, view.facts.now);
    Incident {
        id: IncidentId(state.index(), number as u32),
        key: group.head.key.clone(),
        is_critical: group.is_critical(),
        since: wire::time::parse(&group.head.since).unwrap_or(state.clock(now)),
        announced: now,
        causes: BTreeSet::new(),
        effects: BTreeSet::new(),
        failovers: BTreeSet::new(),
    }
}

/// Adds a group's problems to its incident, except those that another incident has.
fn absorb(incident: &mut Incident, group: &Group<'_>, owned: &BTreeMap<&str, usize>) {
    if incident.causes.len() < MEMBERS_MAX {
        incident.effects.remove(&group.head.key);
        incident.causes.insert(group.head.key.clone());
    }
    let room = MEMBERS_MAX.saturating_sub(incident.effects.len());
    let new = group.effects.iter().filter(|effect| !owned.contains_key(effect.key.as_str()));
    incident.effects.extend(new.take(room).map(|effect| effect.key.clone()));
}
