//! Turns successive findings into the list: applies holds and mutes, and folds effects under their causes.

use crate::checks::names;
use crate::findings::Findings;
use crate::list::{List, render_mute};
use crate::problem::{Key, Subject};
use cluster::State;
use model::{ClusterTime, Timestamp};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use wire::problem_kinds::Kind;
use wire::v3;

/// How long an effect may outlast its cause before it is a problem of its own. Apps need time to start again.
const RECOVERY_MS: u64 = 20_000;

/// How long a fact may be missing before that is shown. A new volume, for example, has not been measured yet.
const UNKNOWN_HOLD_MS: u64 = 20_000;

/// How long agents and gateways get to report to a new leader before the absence of a problem means anything.
const SETTLING_MS: u64 = 30_000;

/// Remembers since when each condition has held. It lasts for one leader term.
#[derive(Clone, Debug, Default)]
pub struct Tracker {
    started: Option<ClusterTime>,
    conditions: BTreeMap<Key, Condition>,
    unknown_since: BTreeMap<Key, ClusterTime>,
    ignores_holds: bool,
}

#[derive(Clone, Copy, Debug)]
struct Condition {
    since: ClusterTime,
    first_seen: Timestamp,
    /// It is not listed on its own before this time.
    recovers_until: ClusterTime,
    /// Once it is listed on its own, a longer hold does not take it back.
    is_due: bool,
}

impl Tracker {
    /// Returns a tracker that lists every condition immediately.
    pub fn without_holds() -> Self {
        Self { ignores_holds: true, ..Self::default() }
    }

    pub fn update(&mut self, state: &State, found: &Findings, now: ClusterTime) -> List {
        let (started, clock) = (*self.started.get_or_insert(now), state.clock(now));
        let due = self.due(found, now, clock);
        let mutes: BTreeMap<_, _> = state.mutes(clock).map(|mute| (mute.problem.key(), render_mute(mute))).collect();
        let (mut causes, mut effects, mut pending) = (BTreeMap::new(), Vec::new(), Vec::new());
        // Both maps have the same keys.
        for ((key, problem), condition) in found.problems.iter().zip(self.conditions.values_mut()) {
            let mut rendered = problem.render(condition.first_seen);
            rendered.mute = mutes.get(&rendered.key).cloned();
            let root = match root_cause(found, &due, key) {
                Some(root) if is_muted_by_other_group(&mutes, root, key) => due.contains(key).then_some(key),
                root => root,
            };
            match root {
                None => pending.push(rendered),
                Some(root) if root == key => {
                    causes.insert(key, rendered);
                }
                Some(root) => {
                    (condition.is_due, condition.recovers_until) = (false, now.plus_ms(RECOVERY_MS));
                    let has_held = self.ignores_holds || now.since_ms(condition.since) >= problem.hold_s * 1000;
                    effects.push((root, rendered, has_held));
                }
            }
        }
        for (root, effect, has_held) in effects {
            match causes.get_mut(root) {
                // A notice is no incident, so it does not cut the hold of its effects short.
                Some(cause) if has_held || found.problems[root].severity > v3::Severity::Notice => fold(cause, effect),
                _ => pending.push(effect),
            }
        }
        let mut problems: Vec<_> = causes.into_values().collect();
        problems.sort_by_key(|problem| Reverse(problem.severity));
        let mut whole = v3::ProblemList {
            problems,
            pending,
            not_checked: self.not_checked(state, found, now),
            passed: BTreeMap::new(),
            mutes: mutes.into_values().collect(),
            checked_at: clock.to_string(),
        };
        whole.passed = passed(found, &whole);
        List::new(whole, found, self.ignores_holds || now.since_ms(started) >= SETTLING_MS)
    }

    /// Records the conditions, and returns those that have held long enough.
    fn due<'a>(&mut self, found: &'a Findings, now: ClusterTime, clock: Timestamp) -> BTreeSet<&'a Key> {
        self.conditions.retain(|key, _| found.problems.contains_key(key));
        let new = Condition { since: now, first_seen: clock, recovers_until: now, is_due: false };
        let mut due = BTreeSet::new();
        for (key, problem) in &found.problems {
            let condition = self.conditions.entry(key.clone()).or_insert(new);
            condition.is_due |= now >= condition.since.plus_ms(problem.hold_s * 1000).max(condition.recovers_until);
            if condition.is_due || self.ignores_holds {
                due.insert(key);
            }
        }
        due
    }

    fn not_checked(&mut self, state: &State, found: &Findings, now: ClusterTime) -> Vec<v3::NotChecked> {
        self.unknown_since.retain(|key, _| found.unknown.contains_key(key));
        let mut grouped: BTreeMap<(&str, &Subject, &String), Vec<String>> = BTreeMap::new();
        for (key @ (kind, subject), reason) in &found.unknown {
            let since = *self.unknown_since.entry(key.clone()).or_insert(now);
            let was_never_known = Some(since) == self.started;
            // The loss of a node, server or gateway is listed, and implies that nothing on it is checked.
            let is_implied = [Kind::NodeLost, Kind::NodeSilent, Kind::ServerUnreachable]
                .iter()
                .any(|loss| found.has(*loss, subject.clone()))
                || (kind.declaration().check == "routes" && found.has(Kind::GatewayDown, subject.clone()));
            if !is_implied && (was_never_known || now.since_ms(since) >= UNKNOWN_HOLD_MS) {
                grouped.entry((kind.declaration().check, subject, reason)).or_default().push(kind.code().to_owned());
            }
        }
        let entries = grouped.into_iter().map(|((check, subject, reason), codes)| v3::NotChecked {
            check: check.to_owned(),
            codes,
            subject: subject.render(),
            apps: unchecked_apps(state, check, subject),
            reason: reason.clone(),
        });
        entries.collect()
    }
}

/// Returns the apps that depend on a node's check: all on it for its gateway, and otherwise those with data there.
fn unchecked_apps(state: &State, check: &str, subject: &Subject) -> Vec<String> {
    let Subject::Node(id) = subject else { return Vec::new() };
    let Some(node) = state.node(id) else { return Vec::new() };
    if check == "routes" {
        return names(state.instances_on(node).map(|instance| &instance.app));
    }
    let volumes = node.reservations.iter().filter_map(|id| state.reservation(*id));
    names(volumes.filter(|volume| volume.is_active()).map(|volume| &volume.app))
}

/// Returns the deepest due problem among `key` and its causes, preferring earlier causes.
fn root_cause<'a>(found: &'a Findings, due: &BTreeSet<&Key>, key: &'a Key) -> Option<&'a Key> {
    fn search<'a>(found: &'a Findings, due: &BTreeSet<&Key>, key: &'a Key, seen: &mut Vec<&'a Key>) -> Option<&'a Key> {
        let problem = found.problems.get(key).filter(|_| !seen.contains(&key))?;
        seen.push(key);
        let deeper = problem.causes.iter().find_map(|cause| search(found, due, cause, seen));
        deeper.or_else(|| due.contains(key).then_some(key))
    }
    let root = search(found, due, key, &mut Vec::new())?;
    // Problems that name each other as causes must not hide each other.
    let is_cycle = root != key && search(found, due, root, &mut Vec::new()) != Some(root);
    if is_cycle { due.contains(key).then_some(key) } else { Some(root) }
}

/// Returns whether a cause is a muted app whose deployers have no say over the effect.
fn is_muted_by_other_group(mutes: &BTreeMap<String, v3::ProblemMute>, cause: &Key, effect: &Key) -> bool {
    let (Subject::App(muted), Subject::App(affected)) = (&cause.1, &effect.1) else { return false };
    muted.group() != affected.group() && mutes.contains_key(&format!("{}:{muted}", cause.0.code()))
}

fn fold(cause: &mut v3::ClusterProblem, mut effect: v3::ClusterProblem) {
    if effect.mute.is_none() {
        cause.severity = cause.severity.max(effect.severity);
        effect.mute.clone_from(&cause.mute);
    }
    cause.effects.push(effect);
}

/// Returns the summaries of the checks that had their facts and found nothing.
fn passed(found: &Findings, list: &v3::ProblemList) -> BTreeMap<String, String> {
    let unknown = list.not_checked.iter().map(|entry| entry.check.as_str());
    let failed: BTreeSet<&str> = list.all().map(|problem| problem.check.as_str()).chain(unknown).collect();
    let summaries = found.summaries.iter().filter(|(check, _)| !failed.contains(**check));
    summaries.map(|(check, summary)| ((*check).to_owned(), summary.clone())).collect()
}
