//! Reads a Procfile, and makes its commands receive the container's signals.

use appfile::{Diagnostic, Position};

/// The process types of a Procfile.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Procfile {
    pub(super) web: Option<String>,
    pub(super) release: Option<String>,
    /// The other process types, as app names with their commands.
    pub(super) workers: Vec<(String, String)>,
}

impl Procfile {
    pub(super) fn parse(text: &str) -> Result<Self, Diagnostic> {
        let mut procfile = Self::default();
        let mut names = Vec::new();
        for (index, line) in text.lines().map(str::trim).enumerate() {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let at = Position { line: index + 1, column: 1, length: 0 };
            let (name, command) = process(line).ok_or_else(|| {
                Diagnostic::new(at, "expected a process type and its command").hint("write `web: COMMAND`")
            })?;
            if names.contains(&name) {
                return Err(Diagnostic::new(at, format!("the process type `{name}` is defined twice")));
            }
            names.push(name.clone());
            match name.as_str() {
                "web" => procfile.web = Some(command),
                "release" => procfile.release = Some(command),
                _ => procfile.workers.push((name, command)),
            }
        }
        Ok(procfile)
    }

    /// Returns the command of `web`, or else of the first worker.
    pub(super) fn main_command(&self) -> Option<&str> {
        self.web.as_deref().or_else(|| Some(self.workers.first()?.1.as_str()))
    }
}

/// Puts `exec` before the last command of a shell line. Otherwise the shell stays the main process, and does not pass
/// SIGTERM on. Returns `None` for a line that is more than a sequence of simple commands.
pub(super) fn with_exec(line: &str) -> Option<String> {
    let (before, last) = line.split_at(last_command(line)?);
    let (separator, last) = (if before.is_empty() { "" } else { " " }, last.trim());
    let first = last.split_whitespace().next()?;
    let prefix = match first {
        "exec" => "",
        "done" | "fi" | "esac" | "}" | "!" | "." | "source" | "wait" | "eval" | "cd" | "exit" => return None,
        _ if first.contains('=') => "exec env ",
        _ => "exec ",
    };
    Some(format!("{before}{separator}{prefix}{last}"))
}

fn process(line: &str) -> Option<(String, String)> {
    let (name, command) = line.split_once(':')?;
    let name = name.trim().to_ascii_lowercase().replace('_', "-");
    let name = name.trim_matches('-');
    let is_name = !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '-');
    (is_name && !command.trim().is_empty()).then(|| (name.to_owned(), command.trim().to_owned()))
}

/// Returns the offset after the last `&&` or `;`, unless the line has a pipe, a background job or a subshell.
fn last_command(line: &str) -> Option<usize> {
    let (mut start, mut quote, mut depth, mut previous) = (0, None, 0_usize, ' ');
    let mut characters = line.char_indices().peekable();
    while let Some((at, character)) = characters.next() {
        match (quote, character) {
            (Some(open), _) if character == open => quote = None,
            (None | Some('"' | '`'), '\\') => {
                characters.next();
            }
            (None, '\'' | '"' | '`') => quote = Some(character),
            (None, '(') if previous == '$' || depth > 0 => depth += 1,
            (None, ')') if depth > 0 => depth -= 1,
            (None, _) if depth > 0 => {}
            (None, '#') if previous == ' ' => break,
            (None, ';') => start = at + 1,
            (None, '&') if matches!(previous, '>' | '<') => {}
            (None, '&') if characters.next_if(|it| it.1 == '&').is_some() => start = at + 2,
            (None, '&' | '|' | '(' | ')') => return None,
            _ => {}
        }
        previous = character;
    }
    quote.is_none().then_some(start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_process_types() {
        let text = "# a comment\r\nweb: gunicorn a:b\r\n\r\nrelease:./migrate\r\nUrgent_Worker : rq worker\r\n";
        let expect = Procfile {
            web: Some("gunicorn a:b".to_owned()),
            release: Some("./migrate".to_owned()),
            workers: vec![("urgent-worker".to_owned(), "rq worker".to_owned())],
        };
        assert_eq!(Procfile::parse(text), Ok(expect));
    }

    #[test]
    fn reports_the_line_of_a_mistake() {
        for (text, line) in [("web: a\ngunicorn app:app\n", 2), ("web:\n", 1), ("web: a\n\nweb: b", 3)] {
            assert_eq!(Procfile::parse(text).unwrap_err().at.line, line, "{text}");
        }
    }

    #[test]
    fn only_the_last_simple_command_replaces_the_shell() {
        for (line, expect) in [
            ("serve -p $PORT 2>&1", Some("exec serve -p $PORT 2>&1")),
            ("exec serve", Some("exec serve")),
            ("migrate&&seed; serve", Some("migrate&&seed; exec serve")),
            ("QUEUE=* rake work", Some("exec env QUEUE=* rake work")),
            ("serve -m 'a && b' \"c;\\\"d\" $(e | f)", Some("exec serve -m 'a && b' \"c;\\\"d\" $(e | f)")),
            ("serve # it's fast; really", Some("exec serve # it's fast; really")),
            ("serve | tee log", None),
            ("work & serve", None),
            ("while :; do work; done", None),
            ("serve 'open", None),
        ] {
            assert_eq!(with_exec(line).as_deref(), expect, "{line}");
        }
    }
}
