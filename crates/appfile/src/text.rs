//! Escapes, quotes and shortens text for messages and generated files.

use std::borrow::Cow;

/// Sanitizes text for one terminal line. Control characters (C0, C1, escapes, line breaks) and bidirectional marks are
/// escaped, as in `\u{1b}`.
pub fn line(text: &str) -> Cow<'_, str> {
    escape_chars(text, is_unsafe_char)
}

/// Like `line`, but keeps line breaks.
pub fn block(text: &str) -> Cow<'_, str> {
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
pub fn shell_word(word: &str) -> Cow<'_, str> {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "_-./:@+,".contains(it);
    if !word.is_empty() && word.chars().all(is_plain) {
        return Cow::Borrowed(word);
    }
    Cow::Owned(format!("'{}'", word.replace('\'', r"'\''")))
}

/// Truncates a line to `width` characters, ending with an ellipsis.
pub fn truncate(line: &str, width: usize) -> String {
    match line.char_indices().nth(width) {
        None => line.to_owned(),
        Some(_) => line.chars().take(width - 1).chain(['…']).collect(),
    }
}

/// Normalizes an app ID to have a leading slash.
pub fn app_id(typed: &str) -> String {
    format!("/{}", typed.trim_matches('/'))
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
    }

    #[test]
    fn truncates_with_ellipsis() {
        assert_eq!(truncate("short", 79), "short");
        assert_eq!(truncate(&"x".repeat(79), 79), "x".repeat(79));
        assert_eq!(truncate(&"x".repeat(80), 79), "x".repeat(78) + "…");
    }
}
