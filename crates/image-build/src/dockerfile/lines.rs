//! Splits a Dockerfile into instructions.

use super::{Error, unsupported, words};

const INSTRUCTIONS_MAX: usize = 1_000;

/// An instruction, without its comments and line continuations.
pub(super) struct Instruction {
    pub(super) line: usize,
    /// In upper case.
    pub(super) keyword: String,
    /// A single line.
    pub(super) arguments: String,
    /// The lines of its here-documents, including those that end them.
    pub(super) heredoc: Option<String>,
}

impl Instruction {
    /// Returns the names and values of the leading flags, and the remaining arguments.
    pub(super) fn flags(&self) -> (Vec<(&str, &str)>, &str) {
        let (mut flags, mut rest) = (Vec::new(), self.arguments.as_str());
        while let Some(text) = rest.strip_prefix("--") {
            let (flag, after) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
            flags.push(flag.split_once('=').unwrap_or((flag, "")));
            rest = after.trim_start();
        }
        (flags, rest)
    }

    /// Returns a function that adds the line number to a reason.
    pub(super) fn at(&self) -> impl Fn(String) -> Error {
        |reason| Error::Line { line: self.line, reason }
    }
}

pub(super) fn split(text: &str) -> Result<Vec<Instruction>, Error> {
    let mut lines = (1..).zip(text.trim_start_matches('\u{feff}').lines());
    check_directives(lines.clone())?;
    let has_content = |(_, text): &(usize, &str)| !text.trim().is_empty() && !text.trim_start().starts_with('#');
    let mut instructions = Vec::new();
    while let Some((line, mut part)) = lines.find(has_content) {
        let fail = |reason: String| Error::Line { line, reason };
        let mut joined = String::new();
        while let Some(start) = part.trim_end().strip_suffix('\\') {
            joined += start;
            part = lines.find(has_content).unwrap_or_default().1;
        }
        joined += part;
        if joined.contains(['\0', '\r']) {
            return Err(fail("expected UTF-8 text with LF or CRLF line endings".to_owned()));
        }
        let split = joined.trim().split_once(char::is_whitespace);
        let (keyword, arguments) = split.ok_or_else(|| fail(format!("`{}` has no arguments", joined.trim())))?;
        let (keyword, arguments) = (keyword.to_uppercase(), arguments.trim().to_owned());
        let mut heredoc = None::<String>;
        let allows_heredoc = matches!(keyword.as_str(), "RUN" | "COPY" | "ADD");
        for (end, strips_tabs) in words::split(&arguments).filter(|_| allows_heredoc).filter_map(heredoc_end) {
            loop {
                let (_, text) = lines.next().ok_or_else(|| fail(format!("no line `{end}` ends the here-document")))?;
                let text = if strips_tabs { text.trim_start_matches('\t') } else { text };
                heredoc.get_or_insert_default().extend([text, "\n"]);
                if text == end {
                    break;
                }
            }
        }
        if instructions.len() == INSTRUCTIONS_MAX {
            return Err(fail(unsupported(&format!("more than {INSTRUCTIONS_MAX} instructions"))));
        }
        instructions.push(Instruction { line, keyword, arguments, heredoc });
    }
    Ok(instructions)
}

/// For a word such as `<<-"EOF"`, returns the line that ends the document, and whether its leading tabs are removed.
pub(super) fn heredoc_end(word: &str) -> Option<(&str, bool)> {
    let marker = word.trim_start_matches(|digit: char| digit.is_ascii_digit()).strip_prefix("<<")?;
    let end = marker.strip_prefix('-').unwrap_or(marker).trim_matches(['"', '\'']);
    (!end.is_empty() && !end.contains('<')).then_some((end, marker.starts_with('-')))
}

/// Refuses the leading comments that would change how the file is read.
fn check_directives<'a>(lines: impl Iterator<Item = (usize, &'a str)>) -> Result<(), Error> {
    for (line, (name, value)) in lines.map_while(|(line, text)| Some((line, text.strip_prefix('#')?.split_once('=')?)))
    {
        let (name, value) = (name.trim().to_lowercase(), value.trim());
        if (name == "escape" && value != "\\") || (name == "syntax" && !value.contains("docker/dockerfile")) {
            return Err(Error::Line { line, reason: unsupported(&format!("`# {name}={value}`")) });
        }
    }
    Ok(())
}
