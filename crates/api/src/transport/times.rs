//! Times in query parameters.

use wire::time;

/// Parses a timestamp, or a duration before `now_ns`.
pub(crate) fn parse_time_ns(text: &str, now_ns: u64) -> Option<u64> {
    let number = text.trim_end_matches(|it: char| it.is_ascii_alphabetic());
    let unit_s = match &text[number.len()..] {
        "s" => 1,
        "m" => 60,
        "h" => 3_600,
        "d" => 86_400,
        _ => return time::parse_nanos(text),
    };
    let ago: u64 = number.parse::<u64>().ok()?.checked_mul(unit_s)?.checked_mul(1_000_000_000)?;
    Some(now_ns.saturating_sub(ago))
}
