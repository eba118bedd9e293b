//! Texts for people: server data made harmless, durations, ages and amounts.

pub(crate) mod input;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::borrow::Cow;
use std::time::Duration;

/// A text on one line in which nothing can steer a terminal: control characters (C0, C1, escape sequences, line
/// ends) and marks of writing direction are shown as `\u{1b}`.
pub(crate) fn line(text: &str) -> Cow<'_, str> {
    harmless(text, steers)
}

/// The same, but line ends stay.
pub(crate) fn block(text: &str) -> Cow<'_, str> {
    harmless(text, |it| it != '\n' && steers(it))
}

fn harmless(text: &str, steers: impl Fn(char) -> bool) -> Cow<'_, str> {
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

fn steers(it: char) -> bool {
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

/// A line of so many characters at most; where more were, it says so.
pub(crate) fn cut(line: &str, width: usize) -> String {
    match line.char_indices().nth(width) {
        None => line.to_owned(),
        Some(_) => line.chars().take(width - 1).chain(['…']).collect(),
    }
}

/// `4.2 s`, `1 m 10 s`, `2 h 5 m`.
pub(crate) fn duration(it: Duration) -> String {
    let seconds = it.as_secs();
    match seconds {
        0..60 => format!("{}.{} s", seconds, it.subsec_millis() / 100),
        60..3600 => format!("{} m {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} m", seconds / 3600, seconds / 60 % 60),
    }
}

/// How long ago something was, in one unit: `12s`, `5m`, `3h`, `41d`; `-` where it never was, as the version of the root
/// of a new cluster.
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

/// The time of day in UTC: `12:04:52Z`.
pub(crate) fn clock(now_ms: u64) -> String {
    let second = now_ms / 1000 % 86_400;
    format!("{:02}:{:02}:{:02}Z", second / 3600, second / 60 % 60, second % 60)
}

/// A number with at most three decimals, and no more than it needs: `0.5`, `3`.
pub(crate) fn number(it: f64) -> String {
    let text = format!("{it:.3}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// MiB as the shortest exact unit: `512M`, `1.5G`.
pub(crate) fn mebibytes(it: f64) -> String {
    if it >= 1024.0 { format!("{}G", number((it / 1024.0 * 10.0).round() / 10.0)) } else { format!("{}M", number(it)) }
}

/// An id as typed. An empty one, as of a variable that a script forgot to set, is none: it would name the root, or all.
pub(crate) fn id(typed: &str) -> Result<String, String> {
    if typed.is_empty() { Err("an id is expected, such as /demo/web".to_owned()) } else { Ok(typed.to_owned()) }
}

/// A user's name as typed.
pub(crate) fn user(typed: &str) -> Result<String, String> {
    let wrong = || format!("a name has at most {} characters, all of which can be seen", wire::user::CHARS_MAX);
    if wire::user::is_name(typed) { Ok(typed.to_owned()) } else { Err(wrong()) }
}

/// A reason as typed; a script's empty variable is none.
pub(crate) fn reason(typed: &str) -> Result<String, String> {
    if typed.trim().is_empty() { Err("a reason is expected".to_owned()) } else { Ok(typed.to_owned()) }
}

/// A number of instances as typed.
pub(crate) fn instances(typed: &str) -> Result<u32, String> {
    typed.parse().map_err(|_| format!("`{typed}` is no number of instances: write 3"))
}

/// `1 instance`, `3 instances`.
pub(crate) fn count(n: usize, noun: &str) -> String {
    let ending = if n == 1 { "" } else { "s" };
    format!("{n} {noun}{ending}")
}

/// Names in one cell of a table; `-` where there are none.
pub(crate) fn list(names: impl IntoIterator<Item = String>) -> String {
    let names: Vec<_> = names.into_iter().collect();
    if names.is_empty() { "-".to_owned() } else { names.join(",") }
}

/// The end of a task's id, which is enough to tell it from others, and which `task kill` accepts.
pub(crate) fn short_id(id: &str) -> &str {
    id.rsplit_once('-').map_or(id, |(_, end)| end)
}

/// An app's id as users write it: with its leading slash.
pub(crate) fn app_id(typed: &str) -> String {
    format!("/{}", typed.trim_matches('/'))
}

/// What a part of a URL's path or query has as it is; slashes and colons, which ids have, are no harm there.
const PLAIN: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/').remove(b':');

/// A text as a part of a URL's path or query.
pub(crate) fn percent(text: &str) -> String {
    utf8_percent_encode(text, PLAIN).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_a_server_says_steers_the_terminal() {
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
    fn a_line_that_is_cut_says_so() {
        assert_eq!(cut("short", 79), "short");
        assert_eq!(cut(&"x".repeat(79), 79), "x".repeat(79));
        assert_eq!(cut(&"x".repeat(80), 79), "x".repeat(78) + "…");
    }

    #[test]
    fn durations_ages_and_amounts_are_short() {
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
