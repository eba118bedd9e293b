//! Jobs: apps that run to completion.
//!
//! A job is defined like any app, plus a label. It has an instance only while a run is in progress.

use crate::{ClusterTime, DeploymentId, InstanceId, Timestamp, Version};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};
use jiff::ZonedDateTime;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The label that makes an app a job: `true`.
pub const JOB_LABEL: &str = "EKIDEN_JOB";

/// The label with a cron schedule. It also makes the app a job.
pub const SCHEDULE_LABEL: &str = "EKIDEN_SCHEDULE";

/// The label with the schedule's time zone, such as `Europe/Berlin`. Defaults to UTC.
pub const TIME_ZONE_LABEL: &str = "EKIDEN_TIME_ZONE";

/// The label with the number of attempts per run.
pub const ATTEMPTS_LABEL: &str = "EKIDEN_ATTEMPTS";

/// The label with the timeout per attempt, in seconds.
pub const TIMEOUT_LABEL: &str = "EKIDEN_TIMEOUT";

/// The default timeout per attempt: one day.
pub const TIMEOUT_S: u64 = 24 * 60 * 60;

/// Number of runs retained per job.
pub const RUNS_KEPT: usize = 30;

/// A run missed while there was no leader is made up if it is at most this late.
pub const LATE_MS_MAX: u64 = 60 * 60 * 1000;

/// Whether an app with these labels is a job.
pub fn is_job(labels: &BTreeMap<String, String>) -> bool {
    labels.get(JOB_LABEL).is_some_and(|it| it == "true") || labels.contains_key(SCHEDULE_LABEL)
}

/// A job's options, read from its labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobOptions {
    /// The number of failed attempts that fail a run. Failed starts do not count.
    pub attempts: u32,
    /// The timeout per attempt in milliseconds.
    pub timeout_ms: u64,
}

impl JobOptions {
    /// Reads the options from already validated labels.
    pub fn of(labels: &BTreeMap<String, String>) -> Self {
        let number = |name| labels.get(name).and_then(|it| it.parse::<u64>().ok()).filter(|it| *it > 0);
        Self {
            attempts: number(ATTEMPTS_LABEL).map_or(1, |it| u32::try_from(it).unwrap_or(u32::MAX)),
            timeout_ms: number(TIMEOUT_LABEL).unwrap_or(TIMEOUT_S).saturating_mul(1000),
        }
    }
}

/// The cron schedule of a job or a backup.
#[derive(Clone, Debug)]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
}

impl Schedule {
    /// Parses the schedule from labels. Returns `None` for a job that runs when it is deployed.
    ///
    /// # Errors
    ///
    /// Returns the invalid label and the error message.
    pub fn of(labels: &BTreeMap<String, String>) -> Result<Option<Self>, (&'static str, String)> {
        Self::from_labels(labels, SCHEDULE_LABEL, TIME_ZONE_LABEL)
    }

    /// Like [`Self::of`], for the schedule in `label` and its time zone in `zone_label`.
    pub(crate) fn from_labels(
        labels: &BTreeMap<String, String>,
        label: &'static str,
        zone_label: &'static str,
    ) -> Result<Option<Self>, (&'static str, String)> {
        let Some(text) = labels.get(label) else { return Ok(None) };
        let zone = match labels.get(zone_label).map(String::as_str) {
            None | Some("UTC") => TimeZone::UTC,
            Some(name) => TimeZoneDatabase::bundled()
                .get(name)
                .map_err(|_| (zone_label, format!("unknown time zone '{name}'; use a name such as 'Europe/Berlin'")))?,
        };
        // As in Vixie cron, a day has to match both day fields if either of them starts with `*`, and one of them otherwise.
        let fields: Vec<&str> = text.split_whitespace().collect();
        let both_days = matches!(fields[..], [.., day, _, weekday] if day.starts_with('*') || weekday.starts_with('*'));
        let parser =
            CronParser::builder().seconds(Seconds::Optional).year(Year::Disallowed).dom_and_dow(both_days).build();
        let wrong = |it: String| {
            let form = "must be 'MINUTE HOUR DAY MONTH WEEKDAY' as in '30 3 * * *', or a shorthand such as '@daily'";
            (label, format!("{form}: {it}"))
        };
        let cron = parser.parse(text).map_err(|it| wrong(it.to_string()))?;
        let schedule = Self { cron, zone };
        // Start just after a leap day, so that the next February 29 is furthest away.
        if schedule.after(Timestamp(1_709_251_200_000)).is_none() {
            return Err(wrong("no date matches it".to_owned()));
        }
        Ok(Some(schedule))
    }

    /// Returns the first scheduled time after `time`.
    pub fn after(&self, time: Timestamp) -> Option<Timestamp> {
        let next = self.cron.find_next_occurrence(&self.to_local(time)?, false).ok()?;
        u64::try_from(next.timestamp().as_millisecond()).ok().map(Timestamp)
    }

    /// Returns the last scheduled time at or before `time`.
    pub fn until(&self, time: Timestamp) -> Option<Timestamp> {
        let last = self.cron.find_previous_occurrence(&self.to_local(time)?, true).ok()?;
        u64::try_from(last.timestamp().as_millisecond()).ok().map(Timestamp)
    }

    fn to_local(&self, time: Timestamp) -> Option<ZonedDateTime> {
        let time = jiff::Timestamp::from_millisecond(i64::try_from(time.0).ok()?).ok()?;
        Some(time.to_zoned_datetime(self.zone.clone()))
    }

    /// Returns the scheduled time of the next run, given that of the `last` one. Of several missed times only the
    /// newest counts, and only if it is recent enough.
    pub fn next(&self, last: Timestamp, now: Timestamp) -> Option<Timestamp> {
        let missed = self.until(now).filter(|it| *it > last && now.since_ms(*it) <= LATE_MS_MAX);
        missed.or_else(|| self.after(last.max(now)))
    }
}

/// A job's run history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Runs {
    /// The run in progress.
    pub open: Option<Run>,
    /// Up to [`RUNS_KEPT`] finished runs, newest last.
    pub past: VecDeque<Arc<Run>>,
    /// The total number of runs.
    pub count: u64,
    /// The last scheduled time that was handled.
    pub ticked: Timestamp,
}

/// One run of a job, possibly skipped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Its number, starting at 1.
    pub number: u64,
    /// Why it began.
    pub cause: RunCause,
    /// The desired version at the time.
    pub version: Version,
    /// When it began, in wall-clock time.
    pub at: Timestamp,
    /// When it began, in cluster time.
    pub begun: ClusterTime,
    /// The number of failed attempts.
    pub failures: u32,
    /// The instance of the latest attempt.
    pub instance: Option<InstanceId>,
    /// How it ended, or `None` while it is in progress.
    pub end: Option<RunEnd>,
}

/// Why a run began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunCause {
    /// The job was deployed, or restarted.
    Deployed(DeploymentId),
    /// It was scheduled for this time.
    Scheduled(Timestamp),
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunEnd {
    /// The outcome.
    pub outcome: RunOutcome,
    /// When it ended.
    pub at: Timestamp,
    /// The exit code of the last attempt, if any.
    pub exit_code: Option<i64>,
    /// A description of the outcome.
    pub message: String,
}

/// The outcome of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunOutcome {
    /// It exited with code 0.
    Succeeded,
    /// All attempts failed.
    Failed,
    /// It was stopped or replaced.
    Stopped,
    /// The previous run was still in progress.
    Skipped,
}

impl RunOutcome {
    /// Returns the outcome's public name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
            Self::Skipped => "skipped",
        }
    }

    /// Returns the outcome as a verb phrase.
    pub const fn phrase(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Stopped => "was stopped",
            Self::Skipped => "was skipped",
        }
    }
}

impl Runs {
    /// Returns the last finished run that was not skipped.
    pub fn last(&self) -> Option<&Arc<Run>> {
        let ran = |it: &&Arc<Run>| it.end.as_ref().is_some_and(|it| it.outcome != RunOutcome::Skipped);
        self.past.iter().rev().find(ran)
    }

    /// Returns whether the last run failed and none is in progress.
    pub fn has_failed(&self) -> bool {
        let end = self.last().and_then(|it| it.end.as_ref());
        self.open.is_none() && end.is_some_and(|it| it.outcome == RunOutcome::Failed)
    }

    /// Starts a run.
    pub fn begin(&mut self, cause: RunCause, version: Version, (at, begun): (Timestamp, ClusterTime)) {
        self.count += 1;
        self.open = Some(Run { number: self.count, cause, version, at, begun, failures: 0, instance: None, end: None });
    }

    /// Finishes the run in progress.
    pub fn end(&mut self, end: RunEnd) {
        let Some(run) = self.open.take() else { return };
        self.past.push_back(Arc::new(Run { end: Some(end), ..run }));
        while self.past.len() > RUNS_KEPT {
            self.past.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schedule(text: &str, zone: &str) -> Result<Schedule, String> {
        let labels = [(SCHEDULE_LABEL, text), (TIME_ZONE_LABEL, zone)];
        let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into_iter().collect();
        Schedule::of(&labels).map(|it| it.unwrap()).map_err(|(label, why)| format!("{label}: {why}"))
    }

    fn time(text: &str) -> Timestamp {
        text.parse().unwrap()
    }

    #[test]
    fn computes_next_scheduled_time() {
        for (text, zone, after, next) in [
            ("30 3 * * *", "UTC", "2026-03-28T03:30:00Z", "2026-03-29T03:30:00.000Z"),
            ("30 3 * * *", "Europe/Berlin", "2026-01-01T00:00:00Z", "2026-01-01T02:30:00.000Z"),
            // Clocks jump from 2:00 to 3:00, so the run starts right after the jump.
            ("30 2 * * *", "Europe/Berlin", "2026-03-28T12:00:00Z", "2026-03-29T01:00:00.000Z"),
            // Clocks go back from 3:00 to 2:00, and only the first 2:30 counts.
            ("30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00Z", "2026-10-25T00:30:00.000Z"),
            ("30 2 * * *", "Europe/Berlin", "2026-10-25T00:30:00Z", "2026-10-26T01:30:00.000Z"),
            ("0 9 * * MON-FRI", "UTC", "2026-12-25T09:00:00Z", "2026-12-28T09:00:00.000Z"),
            ("*/10 * * * * *", "UTC", "2026-12-25T09:00:03.500Z", "2026-12-25T09:00:10.000Z"),
            ("0 0 29 2 *", "UTC", "2026-12-25T09:00:00Z", "2028-02-29T00:00:00.000Z"),
            ("0 0 */7 * MON", "UTC", "2026-12-25T09:00:00Z", "2027-02-01T00:00:00.000Z"),
            ("0 0 0 13 * */5", "UTC", "2026-12-25T09:00:00Z", "2027-06-13T00:00:00.000Z"),
            ("0 0 1,15 * MON", "UTC", "2026-12-25T09:00:00Z", "2026-12-28T00:00:00.000Z"),
            ("@hourly", "UTC", "2026-12-25T09:00:00Z", "2026-12-25T10:00:00.000Z"),
        ] {
            let next_time = schedule(text, zone).unwrap().after(time(after)).unwrap();
            assert_eq!(next_time.to_string(), next, "{text} {zone} after {after}");
        }
    }

    #[test]
    fn rejects_invalid_schedules() {
        for (text, zone, why) in [
            ("", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("daily", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("61 * * * *", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("0 0 31 2 *", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("0 0 * * * * 2026", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("@daily", "Berlin", "EKIDEN_TIME_ZONE: unknown time zone 'Berlin'"),
        ] {
            let found = schedule(text, zone).map(|_| ()).unwrap_err();
            assert!(found.starts_with(why), "{text}: {found}");
        }
    }

    #[test]
    fn makes_up_one_missed_run() {
        let hourly = schedule("0 * * * *", "UTC").unwrap();
        for (last, now, next) in [
            ("2026-12-25T08:00:00Z", "2026-12-25T08:30:00Z", "2026-12-25T09:00:00.000Z"),
            ("2026-12-25T08:00:00Z", "2026-12-25T09:00:02Z", "2026-12-25T09:00:00.000Z"),
            ("2026-12-25T09:00:00Z", "2026-12-25T09:00:02Z", "2026-12-25T10:00:00.000Z"),
            // No leader for a day: only the last missed time counts.
            ("2026-12-24T09:00:00Z", "2026-12-25T09:20:00Z", "2026-12-25T09:00:00.000Z"),
            // A clock was slightly ahead.
            ("2026-12-25T09:00:00Z", "2026-12-25T08:59:59Z", "2026-12-25T10:00:00.000Z"),
        ] {
            let found = hourly.next(time(last), time(now)).unwrap();
            assert_eq!(found.to_string(), next, "last {last}, now {now}");
        }
        let daily = schedule("0 3 * * *", "UTC").unwrap();
        let found = daily.next(time("2026-12-24T03:00:00Z"), time("2026-12-25T09:00:00Z")).unwrap();
        assert_eq!(found.to_string(), "2026-12-26T03:00:00.000Z", "six hours late is too late");
    }
}
