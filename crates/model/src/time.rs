//! The two clocks that the leader stamps on log entries: wall-clock time for dates, and cluster time for timeouts.
//!
//! Wall clocks can jump, which would distort any delay measured with them. So a [`Timestamp`] only identifies versions,
//! is displayed, and decides what follows the calendar, such as schedules and expiry dates.

use jiff::SignedDuration;
use jiff::civil::{DateTime, date};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);

/// The length of a timestamp without its fraction and `Z`.
const SECONDS_LEN: usize = "yyyy-MM-ddTHH:mm:ss".len();

/// Wall-clock time in milliseconds since the Unix epoch. The leader stamps it, and it can go backward in the log when a
/// clock is corrected.
///
/// It is formatted as in Marathon, always with three decimals: `2026-11-21T05:42:09.123Z`. Later times are clamped to
/// the year 9999.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Timestamp(pub u64);

/// Cluster time: the total milliseconds that the cluster has had a leader, by the leaders' monotonic clocks.
///
/// It never goes backward, ignores wall clocks and stops while there is no leader. All delays, deadlines, grace periods
/// and lifetimes use it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ClusterTime(pub u64);

/// An app version: the time at which it was accepted, as in Marathon. Unique per app.
pub type Version = Timestamp;

/// The error for a malformed [`Timestamp`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a timestamp such as 2026-11-21T05:42:09.123Z")]
pub struct ParseTimestampError;

impl From<std::time::SystemTime> for Timestamp {
    /// Converts a system time. Times before 1970 become 0.
    fn from(it: std::time::SystemTime) -> Self {
        Self(it.duration_since(std::time::SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis() as u64)
    }
}

impl Timestamp {
    /// Parses a time with any UTC offset, as in RFC 3339 or as `psql` prints it. Rounds down to a millisecond.
    pub fn parse_with_offset(text: &str) -> Option<Self> {
        u64::try_from(text.parse::<jiff::Timestamp>().ok()?.as_millisecond()).ok().map(Self)
    }

    /// Returns the start of its calendar month in UTC, and the start of the next.
    pub fn month(self) -> (Self, Self) {
        const DAY_MS: u64 = 24 * 3_600_000;
        let time = EPOCH.saturating_add(SignedDuration::from_millis(i64::try_from(self.0).unwrap_or(i64::MAX)));
        let days = |n: i8| u64::from(n.unsigned_abs()) * DAY_MS;
        let start = Self((self.0 / DAY_MS * DAY_MS).saturating_sub(days(time.day() - 1)));
        (start, start.plus_ms(days(time.days_in_month())))
    }

    /// Adds milliseconds, saturating.
    #[must_use]
    pub const fn plus_ms(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    /// Returns the milliseconds since `earlier`, or 0 if it is later.
    pub const fn since_ms(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl ClusterTime {
    /// Adds milliseconds, saturating.
    #[must_use]
    pub const fn plus_ms(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    /// Returns the milliseconds since `earlier`, or 0 if it is later.
    pub const fn since_ms(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let since = SignedDuration::from_millis(i64::try_from(self.0).unwrap_or(i64::MAX));
        write!(f, "{:.3}Z", EPOCH.saturating_add(since))
    }
}

impl FromStr for Timestamp {
    type Err = ParseTimestampError;

    /// Parses a timestamp with zero to three decimals.
    fn from_str(text: &str) -> Result<Self, ParseTimestampError> {
        let local = text.strip_suffix('Z').ok_or(ParseTimestampError)?;
        let moment: DateTime = local.parse().map_err(|_| ParseTimestampError)?;
        let found = Self(u64::try_from(moment.duration_since(EPOCH).as_millis()).map_err(|_| ParseTimestampError)?);
        // Accept only the canonical format, since timestamps identify versions.
        let (seconds, decimals) = local.split_at_checked(SECONDS_LEN).ok_or(ParseTimestampError)?;
        let fits = decimals.is_empty() || decimals.starts_with('.') && matches!(decimals.len(), 2..=4);
        if fits && found.to_string().starts_with(seconds) { Ok(found) } else { Err(ParseTimestampError) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_and_parses_timestamps() {
        for (ms, text) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_400_001, "2000-02-29T00:00:00.001Z"),
            (1_440_628_404_225, "2015-08-26T22:33:24.225Z"),
            (1_795_239_729_123, "2026-11-21T05:42:09.123Z"),
            (4_102_444_799_999, "2099-12-31T23:59:59.999Z"),
            (253_402_300_799_999, "9999-12-31T23:59:59.999Z"),
        ] {
            assert_eq!(Timestamp(ms).to_string(), text);
            assert_eq!(text.parse(), Ok(Timestamp(ms)), "{text}");
        }
        for day in 0..400 * 366 {
            let time = Timestamp(day * 86_400_000 + 12_345);
            assert_eq!(time.to_string().parse(), Ok(time));
        }
        assert_eq!(Timestamp(u64::MAX).to_string(), "9999-12-31T23:59:59.999Z");
        for (text, ms) in [("", 0), (".2", 200), (".22", 220), (".225", 225)] {
            assert_eq!(format!("2015-08-26T22:33:24{text}Z").parse(), Ok(Timestamp(1_440_628_404_000 + ms)));
        }
    }

    #[test]
    fn a_time_that_a_user_types_needs_an_offset() {
        for text in ["2015-08-26T22:33:24.225Z", "2015-08-26 22:33:24.225999+00", "2015-08-27T00:33:24.225+02:00"] {
            assert_eq!(Timestamp::parse_with_offset(text), Some(Timestamp(1_440_628_404_225)), "{text}");
        }
        assert_eq!(Timestamp::parse_with_offset("2015-08-26 22:33:24"), None);
    }

    #[test]
    fn rejects_other_formats() {
        for text in [
            "",
            "Z",
            "now",
            "2015-08-26",
            "2015-08-26Z",
            "2015-08-26T22:33:24.225",
            "2015-02-29T00:00:00.000Z",
            "2015-13-01T00:00:00.000Z",
            "10000-01-01T00:00:00.000Z",
            "1969-12-31T00:00:00.000Z",
            "2015-08-26T24:00:00.000Z",
            "2015-08-26T22:33:24.2255Z",
            "2015-08-26T22:33:24.Z",
            "2015-08-26T22:33:24,225Z",
            "2015-08-26T22:33:60Z",
            "2015-08-26 22:33:24Z",
            "2015-08-26t22:33:24Z",
            "20150826T223324Z",
            "2015-08-26T22:33Z",
            "+015-08-26T22:33:24.225Z",
            "+002015-08-26T22:33:24Z",
            "2015-08-26T22:33:24.225+02:00Z",
            "2015-08-26T22:33:24.22\u{e9}Z",
        ] {
            assert_eq!(text.parse::<Timestamp>(), Err(ParseTimestampError), "{text:?}");
        }
    }
}
