//! Collects the results of one run of the checks.

use crate::problem::{Key, Problem, Subject};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use wire::problem_kinds::Kind;

/// The conditions that hold at one moment, and the checks that could not run.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    pub(crate) problems: BTreeMap<Key, Problem>,
    /// Why each of these problems may exist unnoticed.
    pub(crate) unknown: BTreeMap<Key, String>,
    pub(crate) summaries: BTreeMap<&'static str, String>,
}

impl Findings {
    /// Reports a problem. Reports of the same kind and subject are merged.
    pub fn add(&mut self, problem: Problem) {
        match self.problems.entry(problem.key()) {
            Entry::Occupied(mut earlier) => earlier.get_mut().merge(problem),
            Entry::Vacant(place) => {
                place.insert(problem);
            }
        }
    }

    /// Reports that a fact is missing or stale. These problems then count as neither present nor resolved, and lose
    /// their fixes that can lose data. [`Subject::Cluster`] stands for every subject.
    pub fn not_checked(&mut self, kinds: &[Kind], subject: impl Into<Subject>, reason: impl Into<String>) {
        let (subject, reason) = (subject.into(), reason.into());
        self.unknown.extend(kinds.iter().map(|kind| ((*kind, subject.clone()), reason.clone())));
    }

    /// Sets the line that `doctor` prints if the check with this name finds nothing.
    pub fn summarize(&mut self, check: &'static str, summary: impl Into<String>) {
        self.summaries.insert(check, summary.into());
    }

    /// Adds a possible cause to the selected problems of earlier checks.
    pub fn attribute(&mut self, kind: Kind, subject: impl Into<Subject>, is_effect: impl Fn(&Problem) -> bool) {
        let cause = (kind, subject.into());
        for problem in self.problems.values_mut().filter(|problem| is_effect(problem)) {
            problem.causes.push(cause.clone());
        }
    }

    /// Returns whether an earlier check has reported this problem.
    pub fn has(&self, kind: Kind, subject: impl Into<Subject>) -> bool {
        self.problems.contains_key(&(kind, subject.into()))
    }

    pub(crate) fn withhold_unsafe_fixes(&mut self) {
        for (key, problem) in &mut self.problems {
            if self.unknown.contains_key(key) || self.unknown.contains_key(&(key.0, Subject::Cluster)) {
                problem.fixes.retain(|fix| !fix.can_lose_data());
            }
        }
    }
}
