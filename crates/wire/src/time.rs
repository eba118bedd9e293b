//! Points in time as Marathon prints them: `yyyy-MM-dd'T'HH:mm:ss.SSS'Z'`, UTC, always three decimals; and durations as
//! people write them.

use cluster::Timestamp;
use std::fmt::Write as _;
use std::time::Duration;

/// A time that is given in seconds since the Unix epoch, as it is written.
pub fn of_seconds(seconds: u64) -> String {
    print(Timestamp(seconds.saturating_mul(1000)))
}

/// Prints a moment. One beyond the year 9999 is printed as the last before it.
pub fn print(time: Timestamp) -> String {
    time.to_string()
}

/// Reads a moment as [`print()`] writes it; decimals may be absent or one to three. `None` for anything else.
pub fn parse(text: &str) -> Option<Timestamp> {
    text.parse().ok()
}

const NANOS_PER_MILLI: u64 = 1_000_000;

/// Prints a moment, nanoseconds since 1970, with nine decimals.
pub fn print_nanos(ns: u64) -> String {
    let mut text = print(Timestamp(ns / NANOS_PER_MILLI));
    text.truncate(text.trim_end_matches('Z').len());
    let _ = write!(text, "{:06}Z", ns % NANOS_PER_MILLI);
    text
}

/// Reads a moment as [`print_nanos`] writes it, with up to nine decimals. `None` for anything else.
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

/// Reads `90s`, `10m`, `1h30m`, `2d` or a bare number of seconds.
///
/// # Errors
/// It is none, in words for whoever wrote it.
pub fn parse_duration(typed: &str) -> Result<Duration, String> {
    let wrong = || format!("`{typed}` is no duration: write 90s, 10m or 1h30m");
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
    fn durations_are_read_as_people_write_them() {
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
    fn nanoseconds_are_printed_and_read() {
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
