//! Deployments that the cluster has forgotten: the state has the last thousand, this member's disk those of months.
//!
//! Each member writes down how deployments ended, as `/v3` prints them, a line each; so history costs no memory, and no
//! member is asked for what another one has. One that was away longer than the state remembers has a gap.

use crate::shared::journal::Journal;
use cluster::{DeploymentId, PathId};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use wire::v3;

/// What was written down: the files together have a hundred thousand deployments.
#[derive(Clone, Debug)]
pub(crate) struct Archive {
    pub(crate) journal: Journal,
    /// What is outside of it is not there.
    scope: PathId,
}

impl Archive {
    pub(crate) fn new(dir: PathBuf) -> Self {
        Self { journal: Journal::new(dir, "deployments"), scope: PathId::root() }
    }

    /// What there is of it for somebody who may see this part of the cluster.
    pub(crate) fn within(&self, scope: PathId) -> Self {
        Self { scope, ..self.clone() }
    }

    /// A deployment as it was written down, as far as it may be seen.
    fn parse(&self, line: &[u8]) -> Option<v3::Deployment> {
        let mut it = serde_json::from_slice::<v3::Deployment>(line).ok()?;
        it.changes.retain(|it| self.scope.covers(&it.app));
        (self.scope.is_root() || !it.changes.is_empty()).then_some(it)
    }

    /// Those that are written down.
    pub(crate) fn known(&self) -> BTreeSet<DeploymentId> {
        let mut known = BTreeSet::new();
        self.journal.read(|line| known.extend(id_of(line)));
        known
    }

    /// A deployment as it ended.
    pub(crate) fn find(&self, id: DeploymentId) -> Option<v3::Deployment> {
        let (begin, mut found) = (format!("{{\"id\":\"{id}\""), None);
        self.journal.read(|line| {
            if line.starts_with(begin.as_bytes()) {
                found = self.parse(line);
            }
        });
        found
    }

    /// The last `limit` that were accepted before a moment.
    pub(crate) fn before(
        &self,
        before: &str,
        limit: usize,
        is_wanted: impl Fn(&v3::Deployment) -> bool,
    ) -> Vec<v3::Deployment> {
        // They stand in the order in which they ended.
        let mut last: BTreeMap<(String, String), v3::Deployment> = BTreeMap::new();
        self.journal.read(|line| {
            let Some(version) = version_of(line).filter(|it| *it < before) else { return };
            let oldest = last.first_key_value().map(|(it, _)| it.0.as_str()).filter(|_| last.len() >= limit);
            if oldest.is_some_and(|it| version < it) {
                return;
            }
            let Some(it) = self.parse(line) else { return };
            if is_wanted(&it) {
                last.insert((it.version.clone(), it.id.clone()), it);
                if last.len() > limit {
                    last.pop_first();
                }
            }
        });
        last.into_values().collect()
    }
}

/// The text of a field that has nothing to be escaped, by what stands before it.
fn field<'a>(line: &'a [u8], before: &str) -> Option<&'a str> {
    let at = line.windows(before.len()).position(|it| it == before.as_bytes())? + before.len();
    let end = line[at..].iter().position(|it| *it == b'"')?;
    std::str::from_utf8(&line[at..at + end]).ok()
}

fn id_of(line: &[u8]) -> Option<DeploymentId> {
    field(line, "{\"id\":\"")?.parse().ok()
}

fn version_of(line: &[u8]) -> Option<&str> {
    field(line, "\"version\":\"")
}
