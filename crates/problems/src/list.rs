//! The list of problems, and the parts of it that a caller sees.

use crate::findings::Findings;
use crate::problem::Subject;
use model::{Mute, PathId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use wire::v3::{self, ClusterProblem, ProblemList};

/// The cluster's problems at one moment.
#[derive(Clone, Debug, Default)]
pub struct List {
    whole: ProblemList,
    /// The keys of the problems that hold or are unknown, and the codes that are unknown for every subject.
    unresolved: BTreeSet<String>,
    is_settled: bool,
}

impl List {
    pub(crate) fn new(whole: ProblemList, found: &Findings, is_settled: bool) -> Self {
        let unknown = found.unknown.keys().map(|(kind, subject)| match subject {
            Subject::Cluster => kind.code().to_owned(),
            _ => format!("{}:{}", kind.code(), subject.render().id),
        });
        let present = whole.all().chain(&whole.pending).map(|problem| problem.key.clone());
        Self { unresolved: present.chain(unknown).collect(), whole, is_settled }
    }

    /// Returns the list as a caller without a scope sees it.
    pub const fn whole(&self) -> &ProblemList {
        &self.whole
    }

    /// Returns whether the problem with this key is known not to exist. Its absence from the list does not prove that:
    /// it may be pending or unchecked, or this leader may be too new to know.
    pub fn is_resolved(&self, key: &str) -> bool {
        let code = key.split_once(':').map_or(key, |(code, _)| code);
        self.is_settled && !self.unresolved.contains(key) && !self.unresolved.contains(code)
    }

    /// Returns the problems within `scope`. An effect whose cause is outside it takes the place of that cause.
    pub fn within(&self, scope: &PathId) -> ProblemList {
        if scope.is_root() {
            return self.whole.clone();
        }
        let covers = |id: &str| id.starts_with('/') && scope.covers(id);
        let visible = |problem: &ClusterProblem| {
            let apps: Vec<String> = problem.apps.iter().filter(|app| covers(app)).cloned().collect();
            (covers(&problem.subject.id) || !apps.is_empty()).then(|| ClusterProblem {
                apps,
                effects: Vec::new(),
                ..problem.clone()
            })
        };
        let not_checked = self.whole.not_checked.iter().filter_map(|entry| {
            let apps: Vec<String> = entry.apps.iter().filter(|app| covers(app)).cloned().collect();
            (covers(&entry.subject.id) || !apps.is_empty()).then(|| v3::NotChecked { apps, ..entry.clone() })
        });
        let mut problems = Vec::new();
        for cause in &self.whole.problems {
            let effects = cause.effects.iter().filter_map(visible);
            match visible(cause) {
                Some(cause) => problems.push(ClusterProblem { effects: effects.collect(), ..cause }),
                // The mute of a cause is as private as the cause.
                None => problems.extend(effects.map(|mut effect| {
                    effect.mute.take_if(|mute| mute.subject != effect.subject.id);
                    effect
                })),
            }
        }
        problems.sort_by_key(|problem| Reverse(problem.severity));
        ProblemList {
            problems,
            pending: self.whole.pending.iter().filter_map(visible).collect(),
            not_checked: not_checked.collect(),
            passed: BTreeMap::new(),
            mutes: self.whole.mutes.iter().filter(|mute| covers(&mute.subject)).cloned().collect(),
            checked_at: self.whole.checked_at.clone(),
        }
    }

    /// Like [`Self::within`], without the problems that concern only apps outside `path`.
    pub fn about(&self, scope: &PathId, path: &PathId) -> ProblemList {
        let mut list = self.within(scope);
        if path.is_root() {
            return list;
        }
        let applies = |id: &str| id == "/" || !id.starts_with('/') || path.covers(id);
        let is_relevant = |problem: &ClusterProblem| match &problem.apps[..] {
            [] => applies(&problem.subject.id),
            apps => apps.iter().any(|app| path.covers(app)),
        };
        list.problems.retain_mut(|cause| {
            cause.effects.retain(is_relevant);
            is_relevant(cause) || !cause.effects.is_empty()
        });
        list.pending.retain(is_relevant);
        list.not_checked.retain(|entry| applies(&entry.subject.id));
        list.mutes.retain(|mute| applies(&mute.subject));
        list.passed.clear();
        list
    }
}

pub fn render_mute(mute: &Mute) -> v3::ProblemMute {
    let Mute { problem, until, reason, by } = mute.clone();
    v3::ProblemMute { code: problem.code, subject: problem.subject, until: until.to_string(), reason, by }
}
