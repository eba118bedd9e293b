//! Text helpers: sanitizes server data and formats durations, ages and sizes.

pub(crate) mod input;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::borrow::Cow;
use std::time::Duration;

/// Sanitizes text for one terminal line. Control characters (C0, C1, escapes, line breaks) and bidirectional marks are
/// escaped, as in `\u{1b}`.
pub(crate) fn line(text: &str) -> Cow<'_, str> {
    escape_chars(text, is_unsafe_char)
}

/// Like `line`, but keeps line breaks.
pub(crate) fn block(text: &str) -> Cow<'_, str> {
    escape_chars(text, |it| it != '\n' && is_unsafe_char(it))
}

fn escape_chars(text: &str, steers: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&steers) {
        return Cow::Borrowed(text);
    }
    let mut harmless = String::with_capacity(text.len() + 8);
    for it in text.chars() {
        if steers(it) {
            harmless.extend(it.escape_unicode());
        } else {
            harmless.push(it);
        }
    }
    Cow::Owned(harmless)
}

fn is_unsafe_char(it: char) -> bool {
    let direction =
        matches!(it, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let line = matches!(it, '\u{2028}' | '\u{2029}' | '\u{feff}');
    it.is_control() || direction || line
}

/// Quotes a word for a printed shell command, so that a POSIX shell reads it back unchanged.
pub(crate) fn shell_word(word: &str) -> Cow<'_, str> {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "_-./:@+,".contains(it);
    if !word.is_empty() && word.chars().all(is_plain) {
        return Cow::Borrowed(word);
    }
    Cow::Owned(format!("'{}'", word.replace('\'', r"'\''")))
}

/// Like [`shell_word`], and keeps a path that starts with `-` from being read as an option.
pub(crate) fn shell_path(path: &str) -> String {
    let prefix = if path.starts_with('-') { "./" } else { "" };
    format!("{prefix}{}", shell_word(path))
}

/// Truncates a line to `width` characters, ending with an ellipsis.
pub(crate) fn truncate(line: &str, width: usize) -> String {
    match line.char_indices().nth(width) {
        None => line.to_owned(),
        Some(_) => line.chars().take(width - 1).chain(['…']).collect(),
    }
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

/// Formats MiB as `512M` or `1.5G`.
pub(crate) fn mebibytes(it: f64) -> String {
    if it >= 1024.0 { format!("{}G", number((it / 1024.0 * 10.0).round() / 10.0)) } else { format!("{}M", number(it)) }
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

/// Normalizes an app ID to have a leading slash.
pub(crate) fn app_id(typed: &str) -> String {
    format!("/{}", typed.trim_matches('/'))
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
    fn escapes_terminal_control_characters() {
        assert_eq!(line("/demo/web"), "/demo/web");
        assert_eq!(line("a\x1b]0;x\x07b"), r"a\u{1b}]0;x\u{7}b");
        assert_eq!(line("a\r\n[ERROR] b"), r"a\u{d}\u{a}[ERROR] b");
        assert_eq!(line("exe\u{202e}txt"), r"exe\u{202e}txt");
        assert_eq!(line("\u{9b}2J"), r"\u{9b}2J");
        assert_eq!(block("a\nb\x1b"), "a\nb\\u{1b}");
        assert_eq!(line("grüße ✓"), "grüße ✓");
    }

    #[test]
    fn a_shell_reads_quoted_words_back_unchanged() {
        for word in
            ["a/b.txt", "my app", "", "it's", "$(echo x)", "`echo x`;b&c", "*", "~", "#a", "a\\b\"", "ü", "{a,b}"]
        {
            let script = format!("printf '[%s]' {}", shell_word(word));
            let output = std::process::Command::new("sh").args(["-c", &script]).output().unwrap();
            assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("[{word}]"));
        }
        assert_eq!(["a/b.txt", "my app", "-x"].map(shell_path), ["a/b.txt", "'my app'", "./-x"]);
    }

    #[test]
    fn truncates_with_ellipsis() {
        assert_eq!(truncate("short", 79), "short");
        assert_eq!(truncate(&"x".repeat(79), 79), "x".repeat(79));
        assert_eq!(truncate(&"x".repeat(80), 79), "x".repeat(78) + "…");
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
    }
}
