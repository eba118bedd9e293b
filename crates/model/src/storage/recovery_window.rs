//! Point-in-time recovery: the periods to which a database can be restored from its WAL archive.
//!
//! A moment is named like a snapshot, `/shop/db@2026-12-24T13:05:00.000Z`, so imports and previews load it like one.

use crate::{AppId, ClusterId, PathId, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Identifies the WAL archive of one database and its standbys. A restored copy has its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ArchiveId(pub u32);

/// A period without a gap in an archive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RecoveryWindow {
    pub app: AppId,
    pub archive: ArchiveId,
    /// The cluster that wrote it. Several clusters may share a store.
    pub cluster: ClusterId,
    /// The type and major version of the database, such as `postgres:17`.
    pub service: String,
    /// The first and the last time that can be restored.
    pub from: Timestamp,
    pub until: Timestamp,
}

/// How an agent is doing at archiving the WAL of one of its instances.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiverStatus {
    pub app: AppId,
    /// Why its last attempt failed.
    pub error: Option<String>,
    /// The WAL that the database keeps because it is not stored yet.
    pub backlog_bytes: u64,
    /// The last time that can be restored. A standby does not know it.
    pub until: Option<Timestamp>,
}

/// Why no window was selected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoWindow {
    /// The name has no archive.
    Unknown,
    /// The time is in none of these windows.
    Outside(Vec<RecoveryWindow>),
    /// Several databases had the name at that time.
    Ambiguous(Vec<RecoveryWindow>),
}

impl RecoveryWindow {
    /// Returns the name that selects this archive and no other of the app, such as `/shop/db.5f0c2a9e`.
    pub fn source(&self) -> PathId {
        PathId::parse(&format!("{}.{}", self.app, self.archive)).unwrap_or_else(|_| PathId::from(&self.app))
    }

    /// Returns whether `name` is its app or its source.
    pub fn is_named(&self, name: &PathId) -> bool {
        name.as_str() == self.app.as_str() || *name == self.source()
    }
}

/// Returns the window of `name` that contains a time. Servers and agents use the same rule.
///
/// # Errors
///
/// Fails if there is none, or if the time is in windows of several archives.
pub fn select_window<'a>(
    name: &PathId,
    at: Timestamp,
    windows: impl IntoIterator<Item = &'a RecoveryWindow>,
) -> Result<&'a RecoveryWindow, NoWindow> {
    let mut named: Vec<&RecoveryWindow> = windows.into_iter().filter(|window| window.is_named(name)).collect();
    named.sort_by_key(|window| (window.from, window.archive, std::cmp::Reverse(window.until)));
    named.dedup_by_key(|window| (window.from, window.archive));
    let mut containing = named.clone();
    containing.retain(|window| (window.from..=window.until).contains(&at));
    match containing.first() {
        Some(first) if containing.iter().all(|other| other.archive == first.archive) => Ok(first),
        Some(_) => Err(NoWindow::Ambiguous(containing.into_iter().cloned().collect())),
        None if named.is_empty() => Err(NoWindow::Unknown),
        None => Err(NoWindow::Outside(named.into_iter().cloned().collect())),
    }
}

impl fmt::Display for ArchiveId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0)
    }
}

impl fmt::Display for NoWindow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let period = |window: &RecoveryWindow| format!("from {} to {}", window.from, window.until);
        match self {
            Self::Unknown => {
                write!(
                    f,
                    "it has no continuous backup; that needs `backup: {{ continuous: true }}` and a finished base backup"
                )
            }
            Self::Outside(windows) => {
                let periods: Vec<String> = windows.iter().map(period).collect();
                write!(f, "that time is outside the recovery window; choose one {}", periods.join(" or "))
            }
            Self::Ambiguous(windows) => {
                let describe = |window| {
                    format!("{} (cluster {}, {})", RecoveryWindow::source(window), window.cluster, period(window))
                };
                let sources: Vec<String> = windows.iter().map(describe).collect();
                write!(f, "several databases had that name at that time; specify the source {}", sources.join(" or "))
            }
        }
    }
}

impl std::error::Error for NoWindow {}

#[cfg(test)]
mod tests {
    use super::*;

    fn window(archive: u32, from: u64, until: u64) -> RecoveryWindow {
        RecoveryWindow {
            app: AppId::parse("/db").unwrap(),
            archive: ArchiveId(archive),
            cluster: ClusterId(archive.into()),
            service: "postgres:17".to_owned(),
            from: Timestamp(from),
            until: Timestamp(until),
        }
    }

    #[test]
    fn a_time_selects_one_archive_or_none() {
        // Two nodes list the first archive, one of them a moment later.
        let all = [window(1, 10, 19), window(1, 10, 20), window(1, 30, 50), window(2, 40, 60)];
        let select = |name: &str, at| select_window(&PathId::parse(name).unwrap(), Timestamp(at), &all);
        assert_eq!(select("/db", 10), Ok(&all[1]));
        assert_eq!(select("/db", 20), Ok(&all[1]));
        assert_eq!(select("/db", 55), Ok(&all[3]));
        assert_eq!(select("/other", 10), Err(NoWindow::Unknown));
        for at in [9, 21, 61] {
            assert_eq!(select("/db", at), Err(NoWindow::Outside(all[1..].to_vec())));
        }
        let message = select("/db", 45).unwrap_err().to_string();
        let sources = message.split(' ').filter(|word| word.starts_with('/'));
        assert_eq!(sources.map(|source| select(source, 45).unwrap()).collect::<Vec<_>>(), [&all[2], &all[3]]);
    }
}
