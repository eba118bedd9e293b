//! Text helpers: sanitizes server data and formats durations, ages and sizes.

pub(crate) use appfile::input;
pub(crate) use appfile::text::{app_id, block, line, shell_word, truncate};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::time::Duration;

/// Like [`shell_word`], and keeps a path that starts with `-` from being read as an option.
pub(crate) fn shell_path(path: &str) -> String {
    let prefix = if path.starts_with('-') { "./" } else { "" };
    format!("{prefix}{}", shell_word(path))
}

/// Formats a duration: `4.2 s`, `1 m 10 s`, `2 h 5 m`.
pub(crate) fn duration(it: Duration) -> String {
    let seconds = it.as_secs();
    match seconds {
        0..60 => format!("{}.{} s", seconds, it.subsec_millis() / 100),
        60..3600 => format!("{} m {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} m", seconds / 3600, seconds / 60 % 60),
    }
}

/// Formats an age in one unit: `12s`, `5m`, `3h`, `41d`. Returns `-` for an unset time, such as the root group's
/// version in a new cluster.
pub(crate) fn age(now_ms: u64, then: &str) -> String {
    let Some(then) = wire::time::parse(then).filter(|it| it.0 > 0) else { return "-".to_owned() };
    let seconds = now_ms.saturating_sub(then.0) / 1000;
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m", seconds / 60),
        3600..86_400 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// Formats the time of day in UTC: `12:04:52Z`.
pub(crate) fn clock(now_ms: u64) -> String {
    let second = now_ms / 1000 % 86_400;
    format!("{:02}:{:02}:{:02}Z", second / 3600, second / 60 % 60, second % 60)
}

/// Formats a number with up to three decimals: `0.5`, `3`.
pub(crate) fn number(it: f64) -> String {
    let text = format!("{it:.3}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Formats MiB as `3K`, `512M` or `1.5G`.
pub(crate) fn mebibytes(it: f64) -> String {
    if it > 0.0 && it < 1.0 {
        return format!("{}K", number((it * 1024.0).ceil()));
    }
    if it >= 1024.0 { format!("{}G", number((it / 1024.0 * 10.0).round() / 10.0)) } else { format!("{}M", number(it)) }
}

/// Formats bytes: `0B`, `12K`, `1.5G`.
pub(crate) fn bytes(bytes: u64) -> String {
    let mut rest = bytes as f64;
    for unit in ["B", "K", "M"] {
        if rest < 1024.0 {
            return format!("{rest:.0}{unit}");
        }
        rest /= 1024.0;
    }
    format!("{rest:.1}G")
}

/// Parses an ID. Rejects an empty one, such as an unset variable in a script, because it would select the root group.
pub(crate) fn id(typed: &str) -> Result<String, String> {
    if typed.is_empty() { Err("expected an ID such as /demo/web".to_owned()) } else { Ok(typed.to_owned()) }
}

/// Parses a user name.
pub(crate) fn user(typed: &str) -> Result<String, String> {
    let wrong = || format!("a user name must have at most {} characters, all printable", wire::user::CHARS_MAX);
    if wire::user::is_name(typed) { Ok(typed.to_owned()) } else { Err(wrong()) }
}

/// Parses a reason. Rejects a blank one, such as an unset variable in a script.
pub(crate) fn reason(typed: &str) -> Result<String, String> {
    if typed.trim().is_empty() { Err("the reason must not be empty".to_owned()) } else { Ok(typed.to_owned()) }
}

/// Parses an instance count.
pub(crate) fn instances(typed: &str) -> Result<u32, String> {
    typed.parse().map_err(|_| format!("`{typed}` is not a valid instance count; expected a number such as 3"))
}

/// `1 instance`, `3 instances`.
pub(crate) fn count(n: usize, noun: &str) -> String {
    let ending = if n == 1 { "" } else { "s" };
    format!("{n} {noun}{ending}")
}

/// Joins names for a table cell, or returns `-` if there are none.
pub(crate) fn list(names: impl IntoIterator<Item = String>) -> String {
    let names: Vec<_> = names.into_iter().collect();
    if names.is_empty() { "-".to_owned() } else { names.join(",") }
}

/// Returns the short form of a task ID, which `task kill` accepts.
pub(crate) fn short_id(id: &str) -> &str {
    id.rsplit_once('-').map_or(id, |(_, end)| end)
}

/// The characters to percent-encode in a path or query. Slashes and colons, which IDs contain, are safe there.
const URL_ESCAPES: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/').remove(b':');

/// Percent-encodes text for a URL path or query.
pub(crate) fn percent(text: &str) -> String {
    utf8_percent_encode(text, URL_ESCAPES).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_bytes() {
        assert_eq!([0, 1023, 1536, 5_000_000, 6_500_000_000].map(bytes), ["0B", "1023B", "2K", "5M", "6.1G"]);
    }

    #[test]
    fn a_quoted_path_is_never_an_option() {
        assert_eq!(["a/b.txt", "my app", "-x"].map(shell_path), ["a/b.txt", "'my app'", "./-x"]);
    }

    #[test]
    fn formats_durations_ages_and_sizes() {
        assert_eq!(duration(Duration::from_millis(4_260)), "4.2 s");
        assert_eq!(duration(Duration::from_secs(70)), "1 m 10 s");
        assert_eq!(duration(Duration::from_mins(125)), "2 h 5 m");
        assert_eq!(age(1_000_000_000, "1970-01-12T13:46:28.000Z"), "12s");
        assert_eq!(age(1_000_000_000, "1970-01-01T13:46:40.000Z"), "11d");
        assert_eq!(age(1_000_000_000, "1970-01-01T00:00:00.000Z"), "-");
        assert_eq!(age(0, "yesterday"), "-");
        assert_eq!(clock(1_795_238_692_000), "05:24:52Z");
        assert_eq!([number(0.5), number(3.0), number(0.1)], ["0.5", "3", "0.1"]);
        assert_eq!([mebibytes(32.0), mebibytes(1536.0), mebibytes(16_000.0)], ["32M", "1.5G", "15.6G"]);
        assert_eq!([mebibytes(0.0), mebibytes(0.0029)], ["0M", "3K"]);
    }
}
