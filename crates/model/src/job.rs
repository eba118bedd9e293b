//! Jobs: apps that run to their ends (`docs/decisions/0110-a-job-is-an-app-that-ends.md`).
//!
//! A job is defined as any app, with a label that makes it one. It has an instance while a *run* of it is under way, and none
//! in between.

use super::{DeploymentId, InstanceId, Moment, Timestamp, Version};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};
use jiff::ZonedDateTime;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The label that makes an app a job: `true`.
pub const JOB_LABEL: &str = "EKIDEN_JOB";

/// The label by which an app says when it runs, as `cron` has it; it is a job then.
pub const SCHEDULE_LABEL: &str = "EKIDEN_SCHEDULE";

/// The label by which a schedule says where it is so late, such as `Europe/Berlin`; UTC where it does not.
pub const TIME_ZONE_LABEL: &str = "EKIDEN_TIME_ZONE";

/// The label by which a job says how often a run of it is tried.
pub const ATTEMPTS_LABEL: &str = "EKIDEN_ATTEMPTS";

/// The label by which a job says how long a try may take, in seconds.
pub const TIMEOUT_LABEL: &str = "EKIDEN_TIMEOUT";

/// A try may take so long where a job says nothing, seconds: a day.
pub const TIMEOUT_S: u64 = 24 * 60 * 60;

/// So many runs of each job are remembered.
pub const RUNS_KEPT: usize = 30;

/// A run whose time was missed, as nobody led, is made up for if it is no more than so late, milliseconds: an hour.
pub const LATE_MS_MAX: u64 = 60 * 60 * 1000;

/// Whether an app with these labels is a job.
pub fn is_job(labels: &BTreeMap<String, String>) -> bool {
    labels.get(JOB_LABEL).is_some_and(|it| it == "true") || labels.contains_key(SCHEDULE_LABEL)
}

/// How a job is run, as its labels say it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobTerms {
    /// A run has failed when so many tries have; tries that could not be started are not counted.
    pub attempts: u32,
    /// A try ends after so long, milliseconds.
    pub timeout_ms: u64,
}

impl JobTerms {
    /// What these labels say, which were checked when the app was accepted.
    pub fn of(labels: &BTreeMap<String, String>) -> Self {
        let number = |name| labels.get(name).and_then(|it| it.parse::<u64>().ok()).filter(|it| *it > 0);
        Self {
            attempts: number(ATTEMPTS_LABEL).map_or(1, |it| u32::try_from(it).unwrap_or(u32::MAX)),
            timeout_ms: number(TIMEOUT_LABEL).unwrap_or(TIMEOUT_S).saturating_mul(1000),
        }
    }
}

/// When a job runs by itself.
#[derive(Clone, Debug)]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
}

impl Schedule {
    /// The schedule that these labels describe; absent: the job runs when it is deployed.
    ///
    /// # Errors
    /// The label that is wrong, and in which way.
    pub fn of(labels: &BTreeMap<String, String>) -> Result<Option<Self>, (&'static str, String)> {
        let Some(text) = labels.get(SCHEDULE_LABEL) else { return Ok(None) };
        let zone = match labels.get(TIME_ZONE_LABEL).map(String::as_str) {
            None | Some("UTC") => TimeZone::UTC,
            Some(name) => TimeZoneDatabase::bundled().get(name).map_err(|_| {
                (TIME_ZONE_LABEL, format!("there is no time zone '{name}'; they are called such as 'Europe/Berlin'"))
            })?,
        };
        // As in Vixie cron, a day has to match both day fields if either of them starts with `*`, and one of them otherwise.
        let fields: Vec<&str> = text.split_whitespace().collect();
        let both_days = matches!(fields[..], [.., day, _, weekday] if day.starts_with('*') || weekday.starts_with('*'));
        let parser =
            CronParser::builder().seconds(Seconds::Optional).year(Year::Disallowed).dom_and_dow(both_days).build();
        let wrong = |it: String| {
            let form = "must be 'MINUTE HOUR DAY MONTH WEEKDAY' as in '30 3 * * *', or one such as '@daily'";
            (SCHEDULE_LABEL, format!("{form}: {it}"))
        };
        let cron = parser.parse(text).map_err(|it| wrong(it.to_string()))?;
        let schedule = Self { cron, zone };
        // From here on the next 29th of February is as far away as it can be.
        if schedule.after(Timestamp(1_709_251_200_000)).is_none() {
            return Err(wrong("no day is such".to_owned()));
        }
        Ok(Some(schedule))
    }

    /// The first time after this one.
    pub fn after(&self, time: Timestamp) -> Option<Timestamp> {
        let next = self.cron.find_next_occurrence(&self.here(time)?, false).ok()?;
        u64::try_from(next.timestamp().as_millisecond()).ok().map(Timestamp)
    }

    /// The last time that is not after this one.
    fn until(&self, time: Timestamp) -> Option<Timestamp> {
        let last = self.cron.find_previous_occurrence(&self.here(time)?, true).ok()?;
        u64::try_from(last.timestamp().as_millisecond()).ok().map(Timestamp)
    }

    fn here(&self, time: Timestamp) -> Option<ZonedDateTime> {
        let time = jiff::Timestamp::from_millisecond(i64::try_from(time.0).ok()?).ok()?;
        Some(time.to_zoned_datetime(self.zone.clone()))
    }

    /// The time for which a run is to begin at `now`, or will next, where the last one was begun for `last`. Of several that
    /// were missed it is the newest, and none that is too late for.
    pub fn next(&self, last: Timestamp, now: Timestamp) -> Option<Timestamp> {
        let missed = self.until(now).filter(|it| *it > last && now.since_ms(*it) <= LATE_MS_MAX);
        missed.or_else(|| self.after(last.max(now)))
    }
}

/// The runs of a job: what is kept of them beside its definition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Runs {
    /// The one that is under way.
    pub open: Option<Run>,
    /// Those that ended, the newest last; [`RUNS_KEPT`] at most.
    pub past: VecDeque<Arc<Run>>,
    /// How many there have been.
    pub count: u64,
    /// The last time of its schedule for which one was to begin.
    pub ticked: Timestamp,
}

/// One time that a job ran, or was to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// The first has 1.
    pub number: u64,
    /// Why it began.
    pub cause: RunCause,
    /// The version that was wanted then.
    pub version: Version,
    /// When it began, for people.
    pub at: Timestamp,
    /// When it began.
    pub begun: Moment,
    /// So many tries have failed.
    pub failures: u32,
    /// The instance that was tried last.
    pub instance: Option<InstanceId>,
    /// How it ended; absent while it is under way.
    pub end: Option<RunEnd>,
}

/// Why a run began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunCause {
    /// The job was deployed, or restarted.
    Deployed(DeploymentId),
    /// It was time by its schedule.
    Scheduled(Timestamp),
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunEnd {
    /// In which way.
    pub outcome: RunOutcome,
    /// When, for people.
    pub at: Timestamp,
    /// The exit code of the last try, where it had one.
    pub exit_code: Option<i64>,
    /// Why, for people.
    pub message: String,
}

/// In which way a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunOutcome {
    /// With exit code 0.
    Succeeded,
    /// Its tries failed.
    Failed,
    /// Somebody ended it, or another one took its place.
    Stopped,
    /// The one before was still under way.
    Skipped,
}

impl RunOutcome {
    /// As it is written everywhere.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
            Self::Skipped => "skipped",
        }
    }

    /// As it is said of a run.
    pub const fn words(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Stopped => "was stopped",
            Self::Skipped => "was skipped",
        }
    }
}

impl Runs {
    /// The last that ended and was not skipped.
    pub fn last(&self) -> Option<&Arc<Run>> {
        let ran = |it: &&Arc<Run>| it.end.as_ref().is_some_and(|it| it.outcome != RunOutcome::Skipped);
        self.past.iter().rev().find(ran)
    }

    /// Whether the last one failed, and none is under way that may succeed.
    pub fn has_failed(&self) -> bool {
        let end = self.last().and_then(|it| it.end.as_ref());
        self.open.is_none() && end.is_some_and(|it| it.outcome == RunOutcome::Failed)
    }

    /// Begins one.
    pub fn begin(&mut self, cause: RunCause, version: Version, (at, begun): (Timestamp, Moment)) {
        self.count += 1;
        self.open = Some(Run { number: self.count, cause, version, at, begun, failures: 0, instance: None, end: None });
    }

    /// Notes the end of the one that is under way.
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
    fn it_is_time_where_the_schedule_says() {
        for (text, zone, after, next) in [
            ("30 3 * * *", "UTC", "2026-03-28T03:30:00Z", "2026-03-29T03:30:00.000Z"),
            ("30 3 * * *", "Europe/Berlin", "2026-01-01T00:00:00Z", "2026-01-01T02:30:00.000Z"),
            // In that night clocks go from 2 to 3, and what was to be between is done at once after it.
            ("30 2 * * *", "Europe/Berlin", "2026-03-28T12:00:00Z", "2026-03-29T01:00:00.000Z"),
            // In that one they go back from 3 to 2, and it is half past two twice: the first counts.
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
    fn what_is_no_schedule_is_refused() {
        for (text, zone, why) in [
            ("", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("daily", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("61 * * * *", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("0 0 31 2 *", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("0 0 * * * * 2026", "UTC", "EKIDEN_SCHEDULE: must be"),
            ("@daily", "Berlin", "EKIDEN_TIME_ZONE: there is no time zone 'Berlin'"),
        ] {
            let found = schedule(text, zone).map(|_| ()).unwrap_err();
            assert!(found.starts_with(why), "{text}: {found}");
        }
    }

    #[test]
    fn what_was_missed_is_made_up_for_once() {
        let hourly = schedule("0 * * * *", "UTC").unwrap();
        for (last, now, next) in [
            ("2026-12-25T08:00:00Z", "2026-12-25T08:30:00Z", "2026-12-25T09:00:00.000Z"),
            ("2026-12-25T08:00:00Z", "2026-12-25T09:00:02Z", "2026-12-25T09:00:00.000Z"),
            ("2026-12-25T09:00:00Z", "2026-12-25T09:00:02Z", "2026-12-25T10:00:00.000Z"),
            // Nobody led for a day: the last one counts.
            ("2026-12-24T09:00:00Z", "2026-12-25T09:20:00Z", "2026-12-25T09:00:00.000Z"),
            // A clock was an instant ahead.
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
