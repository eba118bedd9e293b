//! The cron schedules of jobs and backups.

use crate::Timestamp;
use crate::settings::{AppSettings, Setting, SettingValue};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};
use jiff::ZonedDateTime;
use jiff::tz::{TimeZone, TimeZoneDatabase};

/// A run missed while there was no leader is made up if it is at most this late.
pub const LATE_MS_MAX: u64 = 60 * 60 * 1000;

/// A cron expression that some date matches.
#[derive(Clone, Debug)]
pub struct CronExpression {
    text: String,
    cron: Cron,
}

impl SettingValue for CronExpression {
    fn parse(text: &str) -> Result<Self, String> {
        const FORM: &str =
            "must be 'MINUTE HOUR DAY MONTH WEEKDAY' as in '30 3 * * *', or a shorthand such as '@daily'";
        // As in Vixie cron, a day has to match both day fields if either of them starts with `*`, and one of them otherwise.
        let fields: Vec<&str> = text.split_whitespace().collect();
        let both_days = matches!(fields[..], [.., day, _, weekday] if day.starts_with('*') || weekday.starts_with('*'));
        let parser =
            CronParser::builder().seconds(Seconds::Optional).year(Year::Disallowed).dom_and_dow(both_days).build();
        let cron = parser.parse(text).map_err(|error| format!("{FORM}: {error}"))?;
        let schedule = Schedule { cron, zone: TimeZone::UTC };
        // Start just after a leap day, so that the next February 29 is furthest away.
        if schedule.after(Timestamp(1_709_251_200_000)).is_none() {
            return Err(format!("{FORM}: no date matches it"));
        }
        Ok(Self { text: text.to_owned(), cron: schedule.cron })
    }

    fn format(&self) -> String {
        self.text.clone()
    }
}

/// A named time zone.
#[derive(Clone, Debug)]
pub struct Zone {
    name: String,
    zone: TimeZone,
}

impl SettingValue for Zone {
    fn parse(name: &str) -> Result<Self, String> {
        let unknown = |_| format!("unknown time zone '{name}'; use a name such as 'Europe/Berlin'");
        let zone =
            if name == "UTC" { TimeZone::UTC } else { TimeZoneDatabase::bundled().get(name).map_err(unknown)? };
        Ok(Self { name: name.to_owned(), zone })
    }

    fn format(&self) -> String {
        self.name.clone()
    }
}

/// The cron schedule of a job or a backup.
#[derive(Clone, Debug)]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
}

impl Schedule {
    /// Returns a job's schedule, unless it has none or it is invalid.
    pub fn of_job(settings: &AppSettings) -> Option<Self> {
        Self::new(&settings.job_schedule, &settings.job_zone)
    }

    pub(crate) fn new(expression: &Setting<CronExpression>, zone: &Setting<Zone>) -> Option<Self> {
        let cron = expression.get()?.cron.clone();
        let zone = if zone.is_set() { zone.get()?.zone.clone() } else { TimeZone::UTC };
        Some(Self { cron, zone })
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

#[cfg(test)]
mod tests {
    use super::*;

    fn schedule(text: &str, zone: &str) -> Result<Schedule, String> {
        let cron = CronExpression::parse(text).map_err(|why| format!("EKIDEN_SCHEDULE: {why}"))?;
        let zone = Zone::parse(zone).map_err(|why| format!("EKIDEN_TIME_ZONE: {why}"))?;
        Ok(Schedule { cron: cron.cron, zone: zone.zone })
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
