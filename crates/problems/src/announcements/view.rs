//! The problems that one channel is interested in.

use super::facts::Facts;
use crate::checks::is_one_off_command;
use crate::{Kind, Severity};
use model::AppId;
use model::notification::Channel;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use wire::v3::ClusterProblem;

/// The facts within a channel's projects and severity.
#[derive(Debug)]
pub struct View<'a> {
    pub(super) facts: &'a Facts<'a>,
    pub(super) channel: &'a Channel,
    /// The most severe first. Either all problems of a group are muted, or none is.
    pub(super) groups: Vec<Group<'a>>,
    /// Each listed key, and whether it is within the projects and severity.
    listed: BTreeMap<&'a str, bool>,
}

/// A cause and its effects.
#[derive(Debug)]
pub(super) struct Group<'a> {
    /// The cause, or its worst effect if the cause is outside the channel's projects.
    pub(super) head: &'a ClusterProblem,
    pub(super) effects: Vec<&'a ClusterProblem>,
    /// The title of a cause that is outside them.
    pub(super) outside_cause: Option<&'a str>,
    apps: BTreeSet<&'a str>,
}

impl<'a> View<'a> {
    pub fn new(facts: &'a Facts<'a>, name: &str, channel: &'a Channel) -> Self {
        let (mut groups, mut listed) = (Vec::new(), BTreeMap::new());
        for cause in facts.list.whole().problems.iter().chain(&facts.failing_jobs) {
            let mut members = Vec::new();
            for problem in cause.with_effects() {
                let is_selected = selects(name, channel, problem);
                listed.insert(problem.key.as_str(), is_selected);
                if is_selected {
                    members.push(problem);
                }
            }
            if members.iter().any(|problem| problem.mute.is_none()) {
                members.retain(|problem| problem.mute.is_none());
            }
            // A cause is as severe as its worst effect, so it stays first.
            members.sort_by_key(|problem| Reverse(problem.severity));
            if let Some((&head, effects)) = members.split_first() {
                let outside_cause = (head.key != cause.key).then_some(cause.title.as_str());
                let apps = cause.with_effects().flat_map(|problem| &problem.apps).map(String::as_str).collect();
                groups.push(Group { head, effects: effects.to_vec(), outside_cause, apps });
            }
        }
        groups.sort_by_key(|group| Reverse(group.head.severity));
        Self { facts, channel, groups, listed }
    }

    pub(super) fn group_of(&self, key: &str) -> Option<&Group<'a>> {
        self.groups.iter().find(|group| group.members().any(|problem| problem.key == key))
    }

    /// Returns whether a problem is known to be of no more interest. One that is muted or unchecked still is.
    pub(super) fn is_gone(&self, key: &str) -> bool {
        self.listed.get(key).map_or_else(|| self.facts.list.is_resolved(key), |is_selected| !is_selected)
    }

    /// Returns whether a problem is listed, but outside the projects or below the severity.
    pub(super) fn is_filtered_out(&self, key: &str) -> bool {
        self.listed.get(key) == Some(&false)
    }
}

impl<'a> Group<'a> {
    pub(super) fn members(&self) -> impl Iterator<Item = &'a ClusterProblem> {
        std::iter::once(self.head).chain(self.effects.iter().copied())
    }

    pub(super) fn is_critical(&self) -> bool {
        self.head.severity == Severity::Critical
    }

    pub(super) fn concerns(&self, app: &AppId) -> bool {
        self.apps.contains(app.as_str())
    }
}

fn selects(name: &str, channel: &Channel, problem: &ClusterProblem) -> bool {
    let subject = problem.subject.id.as_str();
    // A channel would hear of its own failure only when that is over.
    let is_own = problem.code == Kind::NotificationFailing.code() && subject == name;
    let lowest = if channel.only_critical { Severity::Critical } else { Severity::Warning };
    problem.severity >= lowest
        && !is_own
        && !is_one_off_command(subject)
        && (channel.covers(subject) || problem.apps.iter().any(|app| channel.covers(app)))
}
