//! Quotes and variables in the arguments of `FROM`, `ARG` and `RUN --mount`.

use super::unsupported;
use std::collections::BTreeMap;
use std::iter::{Peekable, from_fn};
use std::str::Chars;

/// Values by name.
pub type Variables = BTreeMap<String, String>;

/// The limits on a stage's variables together. Each `ARG` could otherwise double their size.
const BYTES_MAX: usize = 128 << 10;
const COUNT_MAX: usize = 1_000;

/// How deeply defaults may be nested.
const DEPTH_MAX: usize = 16;

/// Splits at white space outside of quotes, and keeps the quotes.
pub(super) fn split(text: &str) -> impl Iterator<Item = &str> {
    let (mut quote, mut is_escaped) = (None, false);
    let is_separator = move |next: char| {
        match next {
            _ if is_escaped => is_escaped = false,
            '\\' if quote != Some('\'') => is_escaped = true,
            _ if quote == Some(next) => quote = None,
            '"' | '\'' if quote.is_none() => quote = Some(next),
            _ => return quote.is_none() && next.is_whitespace(),
        }
        false
    };
    text.split(is_separator).filter(|word| !word.is_empty())
}

/// Removes quotes, and replaces `$NAME`, `${NAME}`, `${NAME:-DEFAULT}` and `${NAME:+TEXT}`.
pub fn expand(word: &str, variables: &Variables) -> Result<String, String> {
    expand_until(&mut word.chars().peekable(), None, variables, 0)
}

pub(super) fn check_size(bytes: usize, count: usize) -> Result<(), String> {
    if bytes > BYTES_MAX || count > COUNT_MAX {
        return Err(unsupported(&format!("more than {COUNT_MAX} variables, or {} KiB of them", BYTES_MAX >> 10)));
    }
    Ok(())
}

type Input<'a> = Peekable<Chars<'a>>;

fn expand_until(
    input: &mut Input<'_>,
    end: Option<char>,
    variables: &Variables,
    depth: usize,
) -> Result<String, String> {
    let mut text = String::new();
    while let Some(next) = input.next() {
        match (next, end) {
            _ if Some(next) == end => return Ok(text),
            (_, Some('\'')) | ('\'', Some('"')) => text.push(next),
            ('\\', Some('"')) => text.push(input.next_if(|escaped| "\"$\\".contains(*escaped)).unwrap_or(next)),
            ('\\', _) => text.extend(input.next()),
            ('"' | '\'', _) => text += &expand_until(input, Some(next), variables, depth)?,
            ('$', _) => text += &substitute(input, variables, depth)?,
            _ => text.push(next),
        }
        check_size(text.len(), 0)?;
    }
    end.map_or(Ok(text), |end| Err(format!("a closing {end} is missing")))
}

/// Reads what follows a `$`.
fn substitute(input: &mut Input<'_>, variables: &Variables, depth: usize) -> Result<String, String> {
    let has_braces = input.next_if_eq(&'{').is_some();
    let name: String = from_fn(|| input.next_if(|letter| letter.is_alphanumeric() || *letter == '_')).collect();
    let value = variables.get(&name).cloned();
    if !has_braces || input.next_if_eq(&'}').is_some() {
        return Ok(if name.is_empty() { "$".to_owned() } else { value.unwrap_or_default() });
    }
    let is_empty_unset = input.next_if_eq(&':').is_some();
    let value = value.filter(|value| !(is_empty_unset && value.is_empty()));
    let Some(operator @ ('-' | '+')) = input.next().filter(|_| depth < DEPTH_MAX) else {
        return Err(unsupported(&format!("this form of `${{{name}…}}`")));
    };
    let text = expand_until(input, Some('}'), variables, depth + 1)?;
    Ok(if operator == '-' { value.unwrap_or(text) } else { value.map(|_| text).unwrap_or_default() })
}
