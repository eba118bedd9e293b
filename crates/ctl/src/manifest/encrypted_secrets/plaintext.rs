//! The decrypted form of a secrets file, which the user edits: a YAML map from paths to values.

use super::Values;
use std::fmt::Write as _;
use wire::definition::{self, SECRET_BYTES_MAX};

const HEADER: &str = "\
# Write one secret per line, as in
#   pay/db-password: \"value\"
# Use `|` for a value with several lines. Comments are not saved.
";

/// Renders `values` so that [`parse`] returns them unchanged.
pub(crate) fn render(values: &Values) -> String {
    let mut text = HEADER.to_owned();
    for (path, value) in values {
        text += &block(path, value).unwrap_or_else(|| format!("{}: {}\n", key(path), quoted(value)));
    }
    text
}

/// Parses the edited text. An error has a line number and never quotes the text.
pub(crate) fn parse(text: &str) -> Result<Values, String> {
    let mut values = Values::new();
    if text.lines().map(str::trim).all(|it| it.is_empty() || it.starts_with('#')) {
        return Ok(values);
    }
    let root = appfile::parse(text)
        .map_err(|it| format!("line {} is not valid YAML, or repeats a path; put values in quotes", it.at.line))?;
    let fields = root.fields().ok_or("expected lines of the form `path: \"value\"`")?;
    let lines: Vec<&str> = text.lines().collect();
    for field in fields {
        let on_line = |problem: String| format!("line {}: {problem}", field.at.line);
        let path = definition::secret_path(&field.name).map_err(on_line)?;
        let value = field.node.as_written().ok_or_else(|| on_line("expected a value in quotes".to_owned()))?;
        check_value(value).map_err(on_line)?;
        if !is_as_typed(lines.get(field.at.line.saturating_sub(1)).unwrap_or(&""), value) {
            return Err(on_line("YAML would drop or change a part of this value; put it in single quotes".to_owned()));
        }
        if values.insert(path, value.to_owned()).is_some() {
            return Err(on_line("this path is listed twice".to_owned()));
        }
    }
    Ok(values)
}

/// Returns whether a line's value is quoted, a block, or exactly the text after its key. Elsewhere, YAML gives a meaning to
/// characters that passwords contain, such as `#`, `!` and `&`.
fn is_as_typed(line: &str, value: &str) -> bool {
    let typed = line.split_once(':').unwrap_or_default().1.trim_matches([' ', '\t']);
    typed == value || typed.starts_with(['"', '\'', '|', '>'])
}

/// Checks a value against the server's limits.
pub(crate) fn check_value(value: &str) -> Result<(), String> {
    match value.len() {
        0 => Err("the value is empty".to_owned()),
        1..=SECRET_BYTES_MAX => Ok(()),
        size => Err(format!("the value has {size} bytes; the limit is {SECRET_BYTES_MAX}")),
    }
}

/// Renders a map key, in quotes if YAML could read it as anything but this string.
pub(super) fn key(name: &str) -> String {
    let is_plain = name.starts_with(|it: char| it.is_ascii_alphabetic())
        && name.chars().all(|it| it.is_ascii_alphanumeric() || "-_./@".contains(it))
        && !["null", "true", "false"].contains(&name.to_ascii_lowercase().as_str());
    if is_plain { name.to_owned() } else { quoted(name) }
}

/// Renders a value with several lines, such as a PEM file, as a block if that preserves it.
fn block(path: &str, value: &str) -> Option<String> {
    let is_simple = |line: &str| !line.is_empty() && line.trim() == line && !line.contains(char::is_control);
    let lines: Vec<&str> = value.strip_suffix('\n').unwrap_or(value).split('\n').collect();
    (lines.len() > 1 && value.is_ascii() && lines.iter().all(|it| is_simple(it))).then(|| {
        let chomping = if value.ends_with('\n') { "" } else { "-" };
        format!("{}: |{chomping}\n  {}\n", key(path), lines.join("\n  "))
    })
}

fn quoted(value: &str) -> String {
    let mut text = String::from('"');
    for it in value.chars() {
        match it {
            '"' | '\\' => text.extend(['\\', it]),
            '\n' => text += "\\n",
            _ if it == ' ' || it.is_ascii_graphic() || it.is_alphanumeric() => text.push(it),
            _ => {
                let _ = write!(text, "\\U{:08X}", u32::from(it));
            }
        }
    }
    text + "\""
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_value_survives_an_edit_that_changes_nothing() {
        let parts =
            ["a", " ", "\n", "\r\n", "\t", "#", ": ", "\"", "'", "\\", "\0", "ü", "\u{a0}", "\u{feff}", "🔑", "-"];
        let triples = parts.iter().flat_map(|a| parts.iter().flat_map(move |b| parts.map(|c| format!("{a}{b}{c}"))));
        let special = ["007", "1.10", "null", "yes", "~", "-----BEGIN-----\n# a: b\n---\n-----END-----\n"];
        let values = triples.chain(special.map(str::to_owned));
        let mut values: Values = values.enumerate().map(|(n, it)| (format!("pay/{n}"), it)).collect();
        values.extend(["007", "null", "true", "no", "1.10"].map(|it| (it.to_owned(), "x".to_owned())));
        assert_eq!(parse(&render(&values)).unwrap(), values);
        assert_eq!(parse(&render(&Values::new())).unwrap(), Values::new());
    }

    #[test]
    fn keeps_unquoted_numbers_as_written() {
        let values = parse("/pay/pin: 007\nb: 1.10\nc: yes\n").unwrap();
        assert_eq!([&values["pay/pin"], &values["b"], &values["c"]], ["007", "1.10", "yes"]);
    }

    #[test]
    fn keeps_special_characters_that_yaml_leaves_alone() {
        let values = parse("a: x#y!z&\r\nb: 'x #y' # a comment\nc: http://x:1/\n").unwrap();
        assert_eq!([&values["a"], &values["b"], &values["c"]], ["x#y!z&", "x #y", "http://x:1/"]);
    }

    #[test]
    fn errors_name_the_line_and_never_the_text() {
        let long = format!("a: x\nb: hunter2{}", "x".repeat(SECRET_BYTES_MAX));
        for text in [
            "a: x\nb: *hunter2",
            "a: x\nb: [hunter2]",
            "a: x\nb: hunter2: hunter2",
            "a: x\nb=hunter2: x",
            "a: x\na: hunter2",
            "a: x\n/a: hunter2",
            "a: hunter2\nb:",
            "a: x\nb: hunter2 #def",
            "a: x\nb: !Abc hunter2",
            "a: x\nb: &abc hunter2",
            "a: x\nb: &abc 'hunter2'",
            "a: x\nb: hunter2\n  more",
            "a: hunter2\nb: ''",
            &long,
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.starts_with("line 2") && !error.contains("hunter2"), "{error}");
        }
    }
}
