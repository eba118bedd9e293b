//! Each app's usage on this node, summarized by day and kept on disk for two weeks.
//!
//! A day is one checksummed file, so a save rewrites only the current day, and a damaged file loses only its own day.

use crate::dirs::make_private;
use crate::state;
use model::protocol::{HISTORY_DAYS, UsageSummary};
use model::{AppId, PathId};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// Maximum number of apps per day. Further apps are not recorded until the next day.
const APPS_MAX: usize = 2_000;

/// No valid file is longer: an app takes at most its ID and about 2 KB.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// One day's usage by app.
type Day = BTreeMap<AppId, UsageSummary>;

/// The usage by day since the Unix epoch.
#[derive(Debug, Default)]
pub(super) struct DailyUsage {
    days: BTreeMap<u64, Day>,
    /// The days that changed since the last save.
    changed: BTreeSet<u64>,
}

/// The directory of the daily files. Its methods block on disk I/O.
#[derive(Clone, Debug)]
pub(super) struct DailyFiles(PathBuf);

/// What a save must write, and which files it must keep.
pub(super) struct Changes {
    changed: Vec<(u64, Day)>,
    retained: BTreeSet<u64>,
}

impl DailyUsage {
    /// Returns the summary to which an app's usage at this time is added, or `None` if the day is full.
    pub(super) fn summary_at(&mut self, time_ms: u64, app: &AppId) -> Option<&mut UsageSummary> {
        let number = UsageSummary::day_of(time_ms);
        if !self.days.contains_key(&number) {
            self.make_room_for(number);
        }
        let day = self.days.entry(number).or_default();
        if day.len() >= APPS_MAX && !day.contains_key(app) {
            return None;
        }
        self.changed.insert(number);
        Some(day.entry(app.clone()).or_default())
    }

    /// Drops the days that are furthest from a new one. Limiting their number instead of their age means that a
    /// briefly wrong clock costs one day of history, not all of it.
    fn make_room_for(&mut self, new: u64) {
        while self.days.len() as u64 > HISTORY_DAYS
            && let Some(furthest) = self.days.keys().copied().max_by_key(|it| it.abs_diff(new))
        {
            self.days.remove(&furthest);
        }
    }

    /// Returns the usage of the apps at or under `path`, merged over the retention period.
    pub(super) fn summaries(&self, path: &PathId, now_ms: u64) -> Vec<(AppId, UsageSummary)> {
        let today = UsageSummary::day_of(now_ms);
        let days = self.days.range(today.saturating_sub(HISTORY_DAYS)..=today).flat_map(|(_, day)| day);
        let mut merged = Day::new();
        for (app, summary) in days.filter(|(app, _)| path.covers(app.as_str())) {
            merged.entry(app.clone()).or_default().merge(summary);
        }
        merged.into_iter().collect()
    }

    /// Adds the days that were loaded from disk.
    pub(super) fn restore(&mut self, saved: BTreeMap<u64, Day>, now_ms: u64) {
        for (number, apps) in saved {
            let day = self.days.entry(number).or_default();
            for (app, summary) in apps {
                day.entry(app).or_default().merge(&summary);
            }
        }
        let today = UsageSummary::day_of(now_ms);
        let current = self.days.remove(&today);
        self.make_room_for(today);
        self.days.extend(current.map(|it| (today, it)));
    }

    /// Returns the unsaved changes, if any, and considers them saved.
    pub(super) fn take_changes(&mut self) -> Option<Changes> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        let changed: Vec<_> = changed.filter_map(|it| Some((it, self.days.get(&it)?.clone()))).collect();
        (!changed.is_empty()).then(|| Changes { changed, retained: self.days.keys().copied().collect() })
    }

    /// Considers changes unsaved again.
    pub(super) fn save_failed(&mut self, changes: &Changes) {
        self.changed.extend(changes.changed.iter().map(|it| it.0));
    }
}

impl DailyFiles {
    pub(super) fn new(data_dir: &Path) -> Self {
        Self(data_dir.join("usage"))
    }

    /// Reads all days, skipping damaged ones.
    pub(super) fn load(&self) -> BTreeMap<u64, Day> {
        let read = |(number, file): (Option<u64>, PathBuf)| {
            let number = number?;
            let warn = |error: &io::Error| {
                tracing::warn!(file = %file.display(), %error, "skipping a day of usage history that cannot be read");
            };
            Some((number, read_day(&file).inspect_err(warn).ok()?))
        };
        self.files().filter_map(read).collect()
    }

    /// Writes the changed days and removes all files that are not retained.
    pub(super) fn save(&self, changes: &Changes) -> io::Result<()> {
        make_private(&self.0)?;
        for (_, file) in self.files().filter(|(day, _)| !day.is_some_and(|it| changes.retained.contains(&it))) {
            // The next save tries again.
            let _ = fs::remove_file(file);
        }
        for (number, day) in &changes.changed {
            let bytes = rmp_serde::to_vec_named(day).map_err(io::Error::other)?;
            state::write(&self.0, &number.to_string(), &state::with_checksum(bytes))?;
        }
        Ok(())
    }

    /// Lists the files, each with its day unless it is a temporary one.
    fn files(&self) -> impl Iterator<Item = (Option<u64>, PathBuf)> {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        entries.map(|it| (it.file_name().to_str().and_then(|it| it.parse().ok()), it.path()))
    }
}

fn read_day(file: &Path) -> io::Result<Day> {
    let mut bytes = Vec::new();
    File::open(file)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    let content = state::without_checksum(&bytes).ok_or_else(|| io::Error::other("checksum mismatch"))?;
    rmp_serde::from_slice(content).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 86_400_000;
    const FIRST: u64 = 20_000;

    fn web() -> AppId {
        AppId::parse("/shop/web").unwrap()
    }

    /// Records one sample on each of these days and saves after each.
    fn record(usage: &mut DailyUsage, files: &DailyFiles, days: impl IntoIterator<Item = u64>) {
        for day in days {
            usage.summary_at(day * DAY_MS, &web()).unwrap().add_sample(day * DAY_MS, Some(10), Some(1));
            files.save(&usage.take_changes().unwrap()).unwrap();
        }
    }

    fn restart(files: &DailyFiles, day: u64) -> DailyUsage {
        let mut usage = DailyUsage::default();
        usage.restore(files.load(), day * DAY_MS);
        usage
    }

    fn hours(usage: &DailyUsage, day: u64) -> u32 {
        usage.summaries(&PathId::root(), day * DAY_MS).iter().map(|it| it.1.n_hours()).sum()
    }

    #[test]
    fn keeps_two_weeks_across_restarts() {
        let dir = tempfile::tempdir().unwrap();
        let (files, mut usage, today) = (DailyFiles::new(dir.path()), DailyUsage::default(), FIRST + 39);
        record(&mut usage, &files, FIRST..=today);
        assert_eq!((hours(&usage, today), files.files().count()), (15, 15));
        assert!(usage.take_changes().is_none());
        let mut restarted = restart(&files, today);
        let path = |text| PathId::parse(text).unwrap();
        assert_eq!(restarted.summaries(&path("/shop"), today * DAY_MS), usage.summaries(&path("/"), today * DAY_MS));
        assert_eq!(restarted.summaries(&path("/sho"), today * DAY_MS), []);
        assert_eq!(hours(&restarted, today + 10), 5, "days expire without new samples");

        // A save after the restart adds to the day's earlier samples.
        restarted.summary_at(today * DAY_MS, &web()).unwrap().add_sample(today * DAY_MS + DAY_MS / 2, None, None);
        files.save(&restarted.take_changes().unwrap()).unwrap();
        assert_eq!(hours(&restart(&files, today), today), 16);
    }

    #[test]
    fn damaged_file_loses_only_its_day() {
        let dir = tempfile::tempdir().unwrap();
        let files = DailyFiles::new(dir.path());
        record(&mut DailyUsage::default(), &files, FIRST..FIRST + 5);
        let file = |day: u64| files.0.join((FIRST + day).to_string());
        let mut bytes = fs::read(file(0)).unwrap();
        fs::write(file(1), &bytes[..bytes.len() / 2]).unwrap();
        fs::write(file(4), "").unwrap();
        fs::write(file(3).with_extension("new"), "interrupted").unwrap();
        bytes[20] ^= 1;
        fs::write(file(0), bytes).unwrap();
        let mut usage = restart(&files, FIRST + 4);
        assert_eq!(hours(&usage, FIRST + 4), 2);
        record(&mut usage, &files, [FIRST + 4]);
        assert_eq!((hours(&restart(&files, FIRST + 4), FIRST + 4), files.files().count()), (3, 3));
    }

    #[test]
    fn wrong_clock_does_not_erase_the_history() {
        let dir = tempfile::tempdir().unwrap();
        let (files, mut usage) = (DailyFiles::new(dir.path()), DailyUsage::default());
        record(&mut usage, &files, (FIRST..FIRST + 15).chain([FIRST + 4_000, 0, FIRST + 15]));
        assert_eq!(hours(&restart(&files, FIRST + 15), FIRST + 15), 15);
    }

    #[test]
    fn limits_the_apps_per_day() {
        let mut usage = DailyUsage::default();
        let app = |n: usize| AppId::parse(&format!("/app-{n}")).unwrap();
        assert!((0..APPS_MAX).all(|n| usage.summary_at(0, &app(n)).is_some()));
        assert!(usage.summary_at(0, &web()).is_none());
        assert!(usage.summary_at(0, &app(7)).is_some() && usage.summary_at(DAY_MS, &web()).is_some());
    }

    #[test]
    fn failed_save_is_repeated() {
        let dir = tempfile::tempdir().unwrap();
        let (files, mut usage) = (DailyFiles::new(dir.path()), DailyUsage::default());
        fs::write(&files.0, "not a directory").unwrap();
        usage.summary_at(0, &web()).unwrap().add_sample(0, Some(1), None);
        let changes = usage.take_changes().unwrap();
        assert!(files.save(&changes).is_err());
        usage.save_failed(&changes);
        fs::remove_file(&files.0).unwrap();
        files.save(&usage.take_changes().unwrap()).unwrap();
        assert_eq!(hours(&restart(&files, 0), 0), 1);
    }
}
