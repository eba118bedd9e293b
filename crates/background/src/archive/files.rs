//! Long-term deployment history. The state keeps the last thousand deployments, and this server's disk keeps months of
//! them.
//!
//! Each server appends finished deployments in `/v3` format, one per line. History therefore uses no memory and needs
//! no queries between servers. A server that was down for longer than the state's history has a gap.

use crate::journal::Journal;
use cluster::{DeploymentId, PathId};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use wire::v3;

/// The archive files, which hold about 100,000 deployments in total.
#[derive(Clone, Debug)]
pub struct Archive {
    pub(super) journal: Journal,
    /// Changes outside this scope are hidden.
    scope: PathId,
}

impl Archive {
    pub fn new(dir: PathBuf) -> Self {
        Self { journal: Journal::new(dir, "deployments"), scope: PathId::root() }
    }

    /// Returns the archive restricted to `scope`.
    #[must_use]
    pub fn within(&self, scope: PathId) -> Self {
        Self { scope, ..self.clone() }
    }

    /// Parses a line and filters it by scope.
    fn parse(&self, line: &[u8]) -> Option<v3::Deployment> {
        let mut it = serde_json::from_slice::<v3::Deployment>(line).ok()?;
        it.changes.retain(|it| self.scope.covers(&it.app));
        (self.scope.is_root() || !it.changes.is_empty()).then_some(it)
    }

    /// Returns the IDs of all archived deployments.
    pub(super) fn ids(&self) -> BTreeSet<DeploymentId> {
        let mut known = BTreeSet::new();
        self.journal.read(|line| known.extend(id_of(line)));
        known
    }

    /// Looks up a finished deployment.
    pub fn find(&self, id: DeploymentId) -> Option<v3::Deployment> {
        let (begin, mut found) = (format!("{{\"id\":\"{id}\""), None);
        self.journal.read(|line| {
            if line.starts_with(begin.as_bytes()) {
                found = self.parse(line);
            }
        });
        found
    }

    /// Returns the last `limit` matching deployments that were accepted before `before`.
    pub fn before(
        &self,
        before: &str,
        limit: usize,
        is_wanted: impl Fn(&v3::Deployment) -> bool,
    ) -> Vec<v3::Deployment> {
        // Lines are ordered by finish time, so sort by version.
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

/// Returns the string value that follows `before`. The value must not contain escapes.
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
