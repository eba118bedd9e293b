//! Timestamps in Marathon's format (`yyyy-MM-dd'T'HH:mm:ss.SSS'Z'`, UTC), and human-readable durations.

use model::Timestamp;
use std::fmt::Write as _;
use std::time::Duration;

/// Formats a Unix time in seconds.
pub fn format_seconds(seconds: u64) -> String {
    print(Timestamp(seconds.saturating_mul(1000)))
}

/// Formats a timestamp, clamped to the end of the year 9999.
pub fn print(time: Timestamp) -> String {
    time.to_string()
}

/// Parses the format of [`print()`], with zero to three decimals.
pub fn parse(text: &str) -> Option<Timestamp> {
    text.parse().ok()
}

/// Converts a time with any UTC offset to the format of [`print()`].
pub fn normalize(typed: &str) -> Option<String> {
    Timestamp::parse_with_offset(typed).map(print)
}

const NANOS_PER_MILLI: u64 = 1_000_000;

/// Formats a Unix time in nanoseconds, with nine decimals.
pub fn print_nanos(ns: u64) -> String {
    let mut text = print(Timestamp(ns / NANOS_PER_MILLI));
    text.truncate(text.trim_end_matches('Z').len());
    let _ = write!(text, "{:06}Z", ns % NANOS_PER_MILLI);
    text
}

/// Parses the format of [`print_nanos`], with up to nine decimals.
pub fn parse_nanos(text: &str) -> Option<u64> {
    let (seconds, decimals) = match text.strip_suffix('Z')?.split_once('.') {
        Some(parts) => parts,
        None => (text.strip_suffix('Z')?, "0"),
    };
    if decimals.is_empty() || decimals.len() > 9 || !decimals.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let nanos: u64 = format!("{decimals:0<9}").parse().ok()?;
    parse(&format!("{seconds}Z"))?.0.checked_mul(NANOS_PER_MILLI)?.checked_add(nanos)
}

/// Parses `90s`, `10m`, `1h30m`, `2d` or a bare number of seconds.
///
/// # Errors
///
/// Returns a message for the user if the duration is invalid.
pub fn parse_duration(typed: &str) -> Result<Duration, String> {
    let wrong = || format!("invalid duration `{typed}`; use a value such as 90s, 10m or 1h30m");
    if let Ok(seconds) = typed.parse() {
        return Ok(Duration::from_secs(seconds));
    }
    let mut total: u64 = 0;
    let mut rest = typed;
    while !rest.is_empty() {
        let unit_at = rest.find(|it: char| !it.is_ascii_digit()).ok_or_else(wrong)?;
        let n: u64 = rest[..unit_at].parse().map_err(|_| wrong())?;
        rest = &rest[unit_at..];
        let unit_end = rest.find(|it: char| it.is_ascii_digit()).unwrap_or(rest.len());
        let ms = match &rest[..unit_end] {
            "ms" => 1,
            "s" => 1000,
            "m" => 60_000,
            "h" => 3_600_000,
            "d" => 86_400_000,
            _ => return Err(wrong()),
        };
        total = n.checked_mul(ms).and_then(|it| total.checked_add(it)).ok_or_else(wrong)?;
        rest = &rest[unit_end..];
    }
    if typed.is_empty() { Err(wrong()) } else { Ok(Duration::from_millis(total)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_durations() {
        let read = |it| parse_duration(it).map(|it| it.as_millis());
        assert_eq!(read("90"), Ok(90_000));
        assert_eq!(read("90s"), Ok(90_000));
        assert_eq!(read("1h30m"), Ok(5_400_000));
        assert_eq!(read("2d"), Ok(172_800_000));
        assert_eq!(read("250ms"), Ok(250));
        for wrong in ["", "m", "1x", "-1s", "1.5s", "s1", "99999999999999999h"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn nanosecond_timestamps_round_trip() {
        for (text, ns) in [
            ("2026-11-28T12:00:00.123456789Z", 1_795_867_200_123_456_789),
            ("2026-11-28T12:00:00.000000000Z", 1_795_867_200_000_000_000),
        ] {
            assert_eq!(parse_nanos(text), Some(ns), "{text}");
            assert_eq!(print_nanos(ns), text);
        }
        assert_eq!(parse_nanos("2026-11-28T12:00:00Z"), Some(1_795_867_200_000_000_000));
        assert_eq!(parse_nanos("2026-11-28T12:00:00.5Z"), Some(1_795_867_200_500_000_000));
        for text in ["", "Z", "2026-11-28T12:00:00", "2026-11-28T12:00:00.Z", "2026-11-28T12:00:00.1234567890Z", "5"] {
            assert_eq!(parse_nanos(text), None, "{text}");
        }
    }
}
