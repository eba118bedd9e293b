//! Compose's variable interpolation: `$NAME`, `${NAME}`, `${NAME:-default}` and related forms.

use super::expansion_limits::Budget;
use super::variables::{Lookup, Variable};
use crate::input::{self, MAX_DEPTH};

/// A string after interpolation.
#[derive(Debug, Default)]
pub(super) struct Interpolated {
    pub(super) text: String,
    /// The variables whose values are part of the text.
    pub(super) used: Vec<Variable>,
    /// Variables with no value and no default, which expand to nothing.
    pub(super) unset: Vec<String>,
}

/// Replaces the variables in `text`. Errors never quote the text, which may be a password.
pub(super) fn interpolate(text: &str, lookup: Lookup<'_>, budget: &Budget) -> Result<Interpolated, String> {
    let mut expander = Expander { lookup, budget, result: Interpolated::default() };
    expander.expand(text, 0)?;
    Ok(expander.result)
}

const MALFORMED: &str = "invalid `${...}` expression; write `${NAME}`, `${NAME:-default}`, or `$$` for a literal `$`";

struct Expander<'a> {
    lookup: Lookup<'a>,
    budget: &'a Budget,
    result: Interpolated,
}

impl Expander<'_> {
    fn expand(&mut self, mut rest: &str, depth: usize) -> Result<(), String> {
        if depth > MAX_DEPTH {
            return Err(input::too_deep("variable defaults"));
        }
        while let Some((literal, after)) = rest.split_once('$') {
            self.result.text.push_str(literal);
            rest = match (after.strip_prefix('{'), split_name(after)) {
                (Some(braced), _) => self.braced(braced, depth)?,
                (None, ("", _)) => {
                    self.result.text.push('$');
                    after.strip_prefix('$').unwrap_or(after)
                }
                (None, (name, after)) => {
                    self.insert(name, self.get(name)?);
                    after
                }
            };
        }
        self.result.text.push_str(rest);
        Ok(())
    }

    /// Expands the expression that follows `${`, and returns the text after it.
    fn braced<'t>(&mut self, text: &'t str, depth: usize) -> Result<&'t str, String> {
        let (name, rest) = split_name(text);
        if name.is_empty() {
            return Err(MALFORMED.to_owned());
        }
        let variable = self.get(name)?;
        if let Some(after) = rest.strip_prefix('}') {
            self.insert(name, variable);
            return Ok(after);
        }
        let variable = variable.filter(|it| !(rest.starts_with(':') && it.value.is_empty()));
        let (operator, rest) = rest.strip_prefix(':').unwrap_or(rest).split_at_checked(1).ok_or(MALFORMED)?;
        let (operand, after) = split_operand(rest).ok_or(MALFORMED)?;
        match (operator, variable) {
            ("-" | "?", variable @ Some(_)) => self.insert(name, variable),
            ("-", None) | ("+", Some(_)) => self.expand(operand, depth + 1)?,
            ("+", None) => {}
            ("?", None) => {
                self.result.text.clear();
                self.expand(operand, depth + 1)?;
                let separator = if self.result.text.is_empty() { "" } else { ": " };
                return Err(format!("{name} is not set{separator}{}", self.result.text));
            }
            _ => return Err(MALFORMED.to_owned()),
        }
        Ok(after)
    }

    fn get(&self, name: &str) -> Result<Option<Variable>, String> {
        let variable = (self.lookup)(name);
        self.budget.spend(1, variable.as_ref().map_or(0, |it| it.value.len()))?;
        Ok(variable)
    }

    fn insert(&mut self, name: &str, variable: Option<Variable>) {
        match variable {
            Some(variable) if variable.value.is_empty() => {}
            Some(variable) => {
                self.result.text.push_str(&variable.value);
                self.result.used.push(variable);
            }
            None => self.result.unset.push(name.to_owned()),
        }
    }
}

/// Splits off the variable name at the start of `text`; the name is empty if there is none.
fn split_name(text: &str) -> (&str, &str) {
    if text.starts_with(|it: char| it.is_ascii_digit()) {
        return ("", text);
    }
    text.split_at(text.find(|it: char| !it.is_ascii_alphanumeric() && it != '_').unwrap_or(text.len()))
}

/// Splits at the brace that ends an expression. Like Compose, this ignores the character after an opening brace when it
/// counts, and settles for the last closing brace of the line if the braces do not balance.
fn split_operand(text: &str) -> Option<(&str, &str)> {
    let (mut open, mut end, mut skip) = (1, None, false);
    for (offset, byte) in text.bytes().enumerate().take_while(|it| it.1 != b'\n') {
        if byte == b'}' {
            end = Some(offset);
        }
        match byte {
            _ if skip => skip = false,
            b'{' => (open, skip) = (open + 1, true),
            b'}' if open == 1 => break,
            b'}' => open -= 1,
            _ => {}
        }
    }
    end.map(|it| (&text[..it], &text[it + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(text: &str) -> Result<Interpolated, String> {
        let values = [("A", "a"), ("EMPTY", "")];
        let lookup = |name: &str| values.iter().find(|it| it.0 == name).map(|it| Variable::new(name, it.1, ".env"));
        interpolate(text, &lookup, &Budget::default())
    }

    #[test]
    fn interpolates_like_compose() {
        for (text, expected) in [
            ("$A/${A}-$$A$", Ok("a/a-$A$")),
            ("$(date) $1 $ $é $$$A", Ok("$(date) $1 $ $é $a")),
            ("${B:-x}${B-y}${EMPTY:-z}${EMPTY-no}", Ok("xyz")),
            ("${B:-${A}:${C:-3}}", Ok("a:3")),
            ("${A:+set}${B:+not}${EMPTY+empty}${EMPTY:+not}", Ok("setempty")),
            ("${A:?no}${A?no}${A:-${B:?unused}}", Ok("aaa")),
            ("${B:-{x}} ${B:-a}b} ${A:-{}}", Ok("{x} ab} a")),
            ("${B:-{x}", Ok("{x")),
            ("[$B]", Ok("[]")),
            ("x${EMPTY:?set $A}", Err("EMPTY is not set: set a")),
            ("${B?}", Err("B is not set")),
        ] {
            assert_eq!(run(text).map(|it| it.text).as_deref().map_err(String::as_str), expected, "{text}");
        }
        for text in ["${", "${A", "${A!x}", "${A:}", "${}", "${1}", "${A:=x}", "${B:-a\nb}", "${Aé}"] {
            assert_eq!(run(text).unwrap_err(), MALFORMED, "{text}");
        }
    }

    #[test]
    fn records_used_and_unset_variables() {
        let result = run("${A}$B${C:-x}${A:+y}").unwrap();
        assert_eq!(result.used.iter().map(|it| &it.name).collect::<Vec<_>>(), ["A"]);
        assert_eq!(result.unset, ["B"]);
    }

    #[test]
    fn limits_nested_defaults() {
        let nested = |depth| format!("{}x{}", "${B:-".repeat(depth), "}".repeat(depth));
        assert_eq!(run(&nested(MAX_DEPTH)).unwrap().text, "x");
        assert_eq!(run(&nested(MAX_DEPTH + 1)).unwrap_err(), input::too_deep("variable defaults"));
    }
}
