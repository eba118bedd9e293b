//! Records the outcome for each Compose key, so that nothing is dropped silently.

use super::forms::list;
use super::variables::Variable;
use crate::{Diagnostic, Field, Node, Position};
use std::collections::{BTreeMap, BTreeSet};

/// The outcome of importing a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyOutcome {
    /// Imported with the same meaning.
    Imported,
    /// Imported, but behaves differently.
    Differs,
    /// Not imported, and the service is expected to work without it.
    Skipped,
    /// Not imported, and the service cannot work without it. The import fails unless the user accepts that.
    Blocked,
}

/// The report entry for a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    pub at: Position,
    /// Its path, such as `services.web.privileged`.
    pub key: String,
    pub outcome: KeyOutcome,
    /// The difference or the alternative. Empty if the key was imported unchanged.
    pub message: String,
}

/// The remarks collected so far.
#[derive(Debug, Default)]
pub(super) struct ImportLog {
    /// A set, because several services can share a key through an anchor.
    remarks: BTreeSet<(Position, KeyOutcome, String)>,
    /// Errors that stop the import.
    pub(super) faults: Vec<Diagnostic>,
    pub(super) warnings: BTreeSet<String>,
    pub(super) copied: BTreeMap<String, BTreeSet<String>>,
    pub(super) missing_env_files: BTreeSet<String>,
}

impl ImportLog {
    /// Records a key as imported unchanged.
    pub(super) fn imported(&mut self, key: &Field) {
        self.add(key.at, KeyOutcome::Imported, "");
    }

    /// Records a difference in behavior.
    pub(super) fn differs(&mut self, at: Position, what: impl Into<String>) {
        self.add(at, KeyOutcome::Differs, what);
    }

    /// Records a skipped key and its alternative.
    pub(super) fn skipped(&mut self, at: Position, instead: impl Into<String>) {
        self.add(at, KeyOutcome::Skipped, instead);
    }

    /// Records a key that a service needs and cannot have, with the cause and the fix.
    pub(super) fn blocked(&mut self, at: Position, cause_and_fix: impl Into<String>) {
        self.add(at, KeyOutcome::Blocked, cause_and_fix);
    }

    /// Records that the value of an outside variable is in the app file.
    pub(super) fn copied(&mut self, variable: &Variable) {
        if !variable.origin.is_empty() {
            self.copied.entry(variable.origin.to_string()).or_default().insert(variable.name.clone());
        }
    }

    fn add(&mut self, at: Position, fate: KeyOutcome, what: impl Into<String>) {
        self.remarks.insert((at, fate, what.into()));
    }

    /// Returns the remarks in file order. A key with another remark is not also listed as imported.
    pub(super) fn remarks(&self, root: &Node) -> Vec<Remark> {
        let has_more: BTreeSet<Position> =
            self.remarks.iter().filter(|it| it.1 != KeyOutcome::Imported).map(|it| it.0).collect();
        let mut paths = self.remarks.iter().map(|it| (it.0, String::new())).collect();
        find_paths(root, &mut String::new(), &mut paths);
        let shown = self.remarks.iter().filter(|it| it.1 != KeyOutcome::Imported || !has_more.contains(&it.0));
        shown
            .map(|(at, fate, what)| Remark { at: *at, key: paths[at].clone(), outcome: *fate, message: what.clone() })
            .collect()
    }
}

/// Fills in the first path that leads to each of the given positions.
fn find_paths(node: &Node, path: &mut String, paths: &mut BTreeMap<Position, String>) {
    /// Keeps a very long key from being repeated in every remark below it.
    const SHOWN: usize = 100;
    let fields =
        node.fields().unwrap_or_default().iter().map(|it| (crate::text::truncate(&it.name, SHOWN), it.at, &it.node));
    let items = list(node).iter().enumerate().map(|(index, it)| (index.to_string(), it.at, it));
    let length = path.len();
    for (name, at, child) in fields.chain(items) {
        path.extend([if length == 0 { "" } else { "." }, &name]);
        for at in [at, child.at] {
            if let Some(found) = paths.get_mut(&at).filter(|it| it.is_empty()) {
                found.clone_from(path);
            }
        }
        find_paths(child, path, paths);
        path.truncate(length);
    }
}
