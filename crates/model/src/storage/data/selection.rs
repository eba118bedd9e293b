//! Selects the snapshot that a name refers to. Servers and agents use the same rule.
//!
//! A name without a time means its newest snapshot. After a volume is lost or an app is re-created, that is a backup of
//! the new, empty volume. Nothing can tell whether the user wants it or the earlier data, so the user must choose.

use super::{DataSnapshot, InitialData, SnapshotName};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;

/// The number of earlier volumes whose snapshots an error names.
const CANDIDATES_MAX: usize = 5;

/// The newest snapshot of a name is of a volume that does not continue the data of the older ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmbiguousSnapshot {
    /// The newest snapshot.
    pub newest: Box<DataSnapshot>,
    /// The last snapshot of each earlier volume, newest first.
    pub earlier: Vec<DataSnapshot>,
}

/// Returns the snapshot that `name` refers to, or `None` if there is none.
///
/// `stored` has the finished snapshots, each with whether it is intact. The selected one may be broken, because a
/// restore must fail instead of loading older data.
///
/// # Errors
///
/// Fails if the name has no time, and its newest snapshot is of a new volume.
pub fn select_snapshot<'a>(
    name: &SnapshotName,
    stored: impl IntoIterator<Item = (&'a DataSnapshot, bool)>,
) -> Result<Option<&'a DataSnapshot>, AmbiguousSnapshot> {
    let is_named = |it: &DataSnapshot| it.name == name.name && name.taken.is_none_or(|taken| taken == it.taken);
    let mut named: Vec<_> = stored.into_iter().filter(|(snapshot, _)| is_named(snapshot)).collect();
    named.sort_by_key(|(snapshot, is_intact)| Reverse((snapshot.taken, *is_intact)));
    let Some(&(newest, _)) = named.first() else { return Ok(None) };
    let mut volumes = BTreeSet::new();
    let intact = named.iter().filter(|(_, is_intact)| *is_intact).map(|(snapshot, _)| *snapshot);
    let last_of_each_volume = intact.filter(|it| volumes.insert(it.origin.volume));
    let earlier: Vec<_> = last_of_each_volume.filter(|it| newest.may_lack_data_of(it)).cloned().collect();
    if earlier.is_empty() {
        return Ok(Some(newest));
    }
    Err(AmbiguousSnapshot { newest: Box::new(newest.clone()), earlier })
}

impl DataSnapshot {
    /// Returns whether this snapshot is of a volume that started without the data in `older`.
    fn may_lack_data_of(&self, older: &Self) -> bool {
        let Some(volume) = self.origin.volume else { return false };
        let is_other_volume = match older.origin.volume {
            // A user may have returned the app to an earlier volume.
            Some(other) => other != volume && (other.cluster() != volume.cluster() || other.index() <= volume.index()),
            // Earlier releases did not record the volume.
            None => self.bytes < older.bytes / 2,
        };
        // Other names are often seeds, which are built in a new volume each time.
        let is_backup = self.name.as_str() == self.app.as_str();
        let is_new_data = match self.origin.initial_data {
            Some(InitialData::Import) => false,
            Some(InitialData::Seed) => is_backup,
            None => is_backup || (self.app == older.app && self.bytes < older.bytes),
        };
        is_other_volume && is_new_data
    }
}

impl fmt::Display for AmbiguousSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |snapshot: &DataSnapshot| {
            let volume = snapshot.origin.volume.map(|id| format!(" of volume {id}")).unwrap_or_default();
            format!("{} ({} bytes{volume})", snapshot.id(), snapshot.bytes)
        };
        let earlier: Vec<String> = self.earlier.iter().take(CANDIDATES_MAX).map(describe).collect();
        write!(
            f,
            "the name {} is ambiguous, because its snapshots are of several volumes and the newest may lack the \
             data of the others; specify {}, or the newest, {}",
            self.newest.name,
            earlier.join(" or "),
            describe(&self.newest),
        )
    }
}

impl std::error::Error for AmbiguousSnapshot {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AppId, ClusterId, InstanceId, PathId, SnapshotOrigin, Timestamp};

    /// A snapshot of `/db`, of the volume that this log entry created.
    fn backup(taken: u64, volume: u64) -> DataSnapshot {
        DataSnapshot {
            name: PathId::parse("/db").unwrap(),
            taken: Timestamp(taken),
            app: AppId::parse("/db").unwrap(),
            volumes: Vec::new(),
            bytes: 100,
            kept_bytes: 10,
            origin: SnapshotOrigin {
                volume: Some(InstanceId::derive(ClusterId(1), volume, 0)),
                ..SnapshotOrigin::default()
            },
            verification: None,
            verification_attempt: None,
            format: crate::SnapshotFormat::default(),
        }
    }

    fn with(mut snapshot: DataSnapshot, change: impl FnOnce(&mut DataSnapshot)) -> DataSnapshot {
        change(&mut snapshot);
        snapshot
    }

    /// Returns the time of the selected snapshot, or those of the earlier candidates.
    fn select(all: &[DataSnapshot]) -> Result<u64, Vec<u64>> {
        let name = SnapshotName { name: all[0].name.clone(), taken: None };
        let selected = select_snapshot(&name, all.iter().map(|it| (it, true)));
        selected.map(|it| it.unwrap().taken.0).map_err(|error| error.earlier.iter().map(|it| it.taken.0).collect())
    }

    #[test]
    fn a_name_never_selects_the_backup_of_a_new_volume() {
        assert_eq!(select(&[backup(1, 1), backup(2, 1)]), Ok(2));
        assert_eq!(select(&[backup(1, 1), backup(2, 1), backup(3, 5), backup(4, 5)]), Err(vec![2]));
        assert_eq!(select(&[backup(1, 1), backup(2, 5), backup(3, 9)]), Err(vec![2, 1]));
        let seeded = with(backup(2, 5), |it| it.origin.initial_data = Some(InitialData::Seed));
        assert_eq!(select(&[backup(1, 1), seeded]), Err(vec![1]));
        let of_old_cluster = with(backup(1, 0), |it| it.origin.volume = Some(InstanceId::derive(ClusterId(2), 99, 0)));
        assert_eq!(select(&[of_old_cluster, backup(2, 5)]), Err(vec![1]));
    }

    #[test]
    fn a_name_follows_the_data_that_a_user_has_restored() {
        let imported = with(backup(3, 9), |it| it.origin.initial_data = Some(InitialData::Import));
        assert_eq!(select(&[backup(1, 1), backup(2, 5), imported]), Ok(3));
        assert_eq!(select(&[backup(1, 1), backup(2, 5), backup(3, 1)]), Ok(3));
    }

    #[test]
    fn size_decides_for_seeds_and_for_snapshots_of_earlier_releases() {
        let seed = |taken, bytes| DataSnapshot { name: PathId::parse("/seed").unwrap(), bytes, ..backup(taken, taken) };
        assert_eq!(select(&[seed(1, 100), seed(2, 100)]), Ok(2));
        assert_eq!(select(&[seed(1, 100), seed(2, 99)]), Err(vec![1]));
        let legacy = |bytes| DataSnapshot { origin: SnapshotOrigin::default(), bytes, ..backup(1, 1) };
        assert_eq!(select(&[legacy(110), backup(2, 5)]), Ok(2));
        assert_eq!(select(&[legacy(900), backup(2, 5)]), Err(vec![1]));
    }

    #[test]
    fn the_error_names_candidates_that_can_be_selected() {
        let all = [backup(1, 1), backup(2, 1), backup(3, 5)];
        let stored = || all.iter().map(|it| (it, it.taken.0 != 2));
        let message = select_snapshot(&"/db".parse().unwrap(), stored()).unwrap_err().to_string();
        let names = message.split(' ').filter(|it| it.contains('@')).map(|it| it.parse().unwrap());
        let selected: Vec<_> = names.map(|name| select_snapshot(&name, stored()).unwrap().unwrap()).collect();
        assert_eq!(selected, [&all[0], &all[2]]);
    }
}
