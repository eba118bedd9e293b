//! Env files in Compose's format: `.env` and the files that `env_file` names. Nothing in them is executed.

use super::expansion_limits::Budget;
use super::interpolate::interpolate;
use super::variables::{Definitions, Lookup, Variable};
use crate::input;
use std::rc::Rc;

/// Reads env files in order; a later file sees and overrides the variables of earlier ones.
pub(super) struct EnvFiles<'a> {
    /// Variables from outside, which take precedence in interpolation.
    outer: Lookup<'a>,
    /// Names that the user has declared confidential.
    secret_names: &'a [String],
    budget: &'a Budget,
    pub(super) variables: Definitions<Variable>,
    /// Each starts with a file name and a line number.
    pub(super) warnings: Vec<String>,
}

impl<'a> EnvFiles<'a> {
    pub(super) fn new(outer: Lookup<'a>, secret_names: &'a [String], budget: &'a Budget) -> Self {
        Self { outer, secret_names, budget, variables: Definitions::new(), warnings: Vec::new() }
    }

    /// Adds the variables of one file. An error starts with the file name and line number, and never quotes a value.
    pub(super) fn read(&mut self, file: &str, bytes: &[u8], is_raw: bool) -> Result<(), String> {
        self.budget.spend(0, bytes.len()).map_err(|err| format!("{file}: {err}"))?;
        let decoded = input::decode(bytes);
        if !decoded.text.contains('\n') && decoded.text.trim_end().contains('\r') {
            return Err(format!("{file}:1: lines end with CR alone, which Compose reads as one line; use LF or CR LF"));
        }
        let origin: Rc<str> = file.into();
        let (mut rest, mut line) = (decoded.text.as_str(), 1);
        loop {
            let start = skip_comments(rest);
            line += lines_between(rest, start);
            if start.is_empty() {
                return Ok(());
            }
            let locate = |message: String| format!("{file}:{line}: {message}");
            let parsed = if is_raw { raw_statement(start) } else { statement(start) };
            // Comments may be in any encoding, but a value that cannot be decoded would be stored wrongly.
            let text = &start[..start.len() - parsed.as_ref().map_or(0, |it| it.1.len())];
            let checked = match &parsed {
                Ok((Statement { value: Value::Literal(value) | Value::Template(value), .. }, _)) => value,
                _ => text.lines().next().unwrap_or_default(),
            };
            if decoded.invalid_line.is_some() && checked.contains([char::REPLACEMENT_CHARACTER, '\0']) {
                return Err(locate("this line is not UTF-8 text; save the file with the UTF-8 encoding".to_owned()));
            }
            let (statement, after) = parsed.map_err(locate)?;
            let warning = self.define(statement, &origin).map_err(locate)?;
            self.warnings.extend(warning.map(locate));
            line += lines_between(start, after);
            rest = after;
        }
    }

    /// Returns a warning if the value refers to an unset variable.
    fn define(&mut self, statement: Statement<'_>, origin: &Rc<str>) -> Result<Option<String>, String> {
        let Statement { name, value } = statement;
        self.budget.spend(2, 0)?;
        let mut warning = None;
        let variable = match value {
            _ if name.is_empty() => None,
            Value::Inherited => (self.outer)(name),
            Value::Literal(value) => Some(Variable::new(name, &value, origin.clone())),
            Value::Template(template) => {
                let lookup = |name: &str| (self.outer)(name).or_else(|| self.variables.get(name).cloned());
                let result = interpolate(&template, &lookup, self.budget)?;
                let mut variable = Variable::new(name, &result.text, origin.clone());
                variable.is_sensitive |= result.used.iter().any(|it| it.is_sensitive);
                // The unset name is not shown: it is often the rest of a password after a `$`.
                warning = (!result.unset.is_empty()).then(|| {
                    format!(
                        "the value of `{name}` refers to an unset variable, which expands to nothing, as in Compose; \
                         use single quotes for a literal `$`"
                    )
                });
                Some(variable)
            }
        };
        if let Some(mut variable) = variable {
            self.budget.spend(0, variable.value.len())?;
            variable.is_sensitive |= self.secret_names.contains(&variable.name);
            self.variables.set(name, variable);
        }
        Ok(warning)
    }
}

struct Statement<'a> {
    name: &'a str,
    value: Value,
}

enum Value {
    /// A bare name takes its value from outside.
    Inherited,
    Literal(String),
    /// Subject to interpolation.
    Template(String),
}

/// Counts the line breaks that were consumed between a text and its tail.
fn lines_between(text: &str, tail: &str) -> usize {
    text[..text.len() - tail.len()].matches('\n').count()
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

fn skip_comments(text: &str) -> &str {
    let mut rest = text.trim_start();
    while rest.starts_with('#') {
        rest = split_line(rest).1.trim_start();
    }
    rest
}

const fn is_blank(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\u{b}' | '\u{c}' | '\r' | '\u{85}' | '\u{a0}')
}

/// Parses one line of a file with `format: raw`, where quotes and `$` have no meaning.
fn raw_statement(text: &str) -> Result<(Statement<'_>, &str), String> {
    let (line, rest) = split_line(text);
    let line = line.strip_suffix('\r').unwrap_or(line);
    let (name, value) = line.split_once('=').map_or((line, Value::Inherited), |it| (it.0, Value::Literal(it.1.into())));
    if name.is_empty() || name.contains([' ', '\t']) {
        return Err("expected NAME=value, with no spaces in the name".to_owned());
    }
    Ok((Statement { name, value }, rest))
}

/// Parses `[export] NAME=value` or `NAME: value`, and returns the text after it.
fn statement(text: &str) -> Result<(Statement<'_>, &str), String> {
    let text = text.strip_prefix("export").filter(|it| it.starts_with(is_blank)).unwrap_or(text);
    let (name, rest) = text.split_at(text.find(['=', ':', '\n']).unwrap_or(text.len()));
    let name = name.trim();
    if !name.chars().all(|it| it.is_alphanumeric() || "_.-[]".contains(it) || (is_blank(it) && it != ' ')) {
        return Err("expected NAME=value; a name can have letters, digits and `_.-[]`".to_owned());
    }
    let Some(rest) = rest.strip_prefix(['=', ':']) else {
        return Ok((Statement { name, value: Value::Inherited }, rest));
    };
    let rest = rest.trim_start_matches(is_blank);
    let (value, rest) = if let Some(rest) = rest.strip_prefix('\'') {
        let (value, rest) = quoted(rest, '\'')?;
        (Value::Literal(value), rest)
    } else if let Some(rest) = rest.strip_prefix('"') {
        let (value, rest) = quoted(rest, '"')?;
        (Value::Template(unescape(&value)), rest)
    } else {
        let (line, rest) = split_line(rest);
        (Value::Template(line.split_once(" #").map_or(line, |it| it.0).trim_end().to_owned()), rest)
    };
    Ok((Statement { name, value }, rest))
}

/// Splits at the closing quote. Only a backslash before that kind of quote is removed.
fn quoted(text: &str, quote: char) -> Result<(String, &str), String> {
    let (mut value, mut characters) = (String::new(), text.chars());
    while let Some(character) = characters.next() {
        if character == quote {
            return Ok((value, characters.as_str()));
        }
        let escaped = if character == '\\' { characters.next() } else { None };
        if escaped != Some(quote) {
            value.push(character);
        }
        value.extend(escaped);
    }
    Err("the quoted value is not closed".to_owned())
}

/// Applies the escape sequences of a double-quoted value. `\$` becomes `$$`, which interpolation turns into `$`.
fn unescape(mut rest: &str) -> String {
    const ESCAPES: [(char, &str); 9] = [
        ('a', "\u{7}"),
        ('b', "\u{8}"),
        ('f', "\u{c}"),
        ('n', "\n"),
        ('r', "\r"),
        ('t', "\t"),
        ('v', "\u{b}"),
        ('\\', "\\"),
        ('$', "$$"),
    ];
    let mut value = String::new();
    while let Some((literal, after)) = rest.split_once('\\') {
        value.push_str(literal);
        rest = after;
        if let Some((_, replacement)) = ESCAPES.iter().find(|it| after.starts_with(it.0)) {
            value.push_str(replacement);
            rest = &after[1..];
        } else if let Some(after) = after.strip_prefix('0') {
            // `\0` and three octal digits are a character. In any other sequence Compose drops the zero.
            let octal = after.get(..3).filter(|it| !it.starts_with('+')).and_then(|it| u8::from_str_radix(it, 8).ok());
            value.push(octal.map_or('\\', char::from));
            rest = &after[if octal.is_some() { 3 } else { 0 }..];
        } else {
            value.push('\\');
        }
    }
    value + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8], is_raw: bool) -> Result<Vec<String>, String> {
        let outer = |name: &str| (name == "A").then(|| Variable::new(name, "a", "the environment"));
        let budget = Budget::default();
        let mut files = EnvFiles::new(&outer, &[], &budget);
        files.read("e", bytes, is_raw)?;
        Ok(files.variables.into_entries().iter().map(|it| format!("{}={}", it.name, it.value)).collect())
    }

    #[test]
    fn reads_env_files_like_compose() {
        for (text, expected) in [
            ("# c\nexport\tK=a #b\n\nL = a#b\nM= #b", &["K=a", "L=a#b", "M=#b"][..]),
            ("K=one;echo x\nL=`a b`&c", &["K=one;echo x", "L=`a b`&c"]),
            ("a.b-c[0]: 1\n1K:a=b\nexportK=", &["a.b-c[0]=1", "1K=a=b", "exportK="]),
            ("K=\"a\" L='b'#c", &["K=a", "L=b"]),
            (r"K='a\'b\n$A\\'", &[r"K=a'b\n$A\\"]),
            (r#"K="\t\\\"\$A$A\x\0123\012""#, &["K=\t\\\"$Aa\\xS\\12"]),
            ("\u{feff}K=\"a\r\nb\"\r\nL=x\r\n", &["K=a\r\nb", "L=x"]),
            ("A\nUNSET\nK=1\nK=${K}2", &["A=a", "K=12"]),
            ("A=2\nK=$A", &["A=2", "K=a"]),
        ] {
            assert_eq!(read(text.as_bytes(), false).unwrap(), expected, "{text}");
        }
        assert_eq!(read(b"# c=1\n K=\"a\" #b $A\r\nA\n", true).unwrap(), ["K=\"a\" #b $A", "A=a"]);
        assert_eq!(read(b"# f\xfcr\nK=1 # f\xfcr\n", false).unwrap(), ["K=1"]);
    }

    #[test]
    fn errors_name_the_line_but_not_the_value() {
        for (text, expected) in [
            (&b"K='1\n2'\n\n- hush\n"[..], "e:4: expected NAME=value"),
            (b"K=1\nL=\"hush\n", "e:2: the quoted value is not closed"),
            (b"# a\rK=hush\r", "e:1: lines end with CR alone"),
            (b"K=hush${", "e:1: invalid `${...}` expression"),
            (b"\nK=hush\xfc", "e:2: this line is not UTF-8 text"),
            (b"K\0=\0", "e:1: this line is not UTF-8 text"),
        ] {
            let err = read(text, false).unwrap_err();
            assert!(err.starts_with(expected) && !err.contains("hush"), "{err}");
        }
    }

    #[test]
    fn limits_values_that_keep_doubling() {
        let text = format!("K={}\n{}", "x".repeat(1000), "K=$K$K\n".repeat(60));
        assert!(read(text.as_bytes(), false).unwrap_err().ends_with(&input::too_much_text()));
    }
}
