//! Compiles the regular expressions of LIKE and UNLIKE constraints, once and within a budget.
//!
//! Admission and placement both use [`compile`], so they always agree. A pattern that fails to compile matches no node,
//! for LIKE and UNLIKE alike.
//!
//! Every pattern runs against every node, so the source size and compiled size are limited per definition.

use regex_lite::{Error, Regex, RegexBuilder};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// Maximum total source size of a definition's patterns: a few hundred node names.
pub const TEXT_BYTES_MAX: usize = 4096;

/// Maximum total compiled size of a definition's patterns: twice what literal text of the maximum length needs.
pub const COMPILED_BYTES_MAX: usize = 256 * 1024;

/// The minimum size charged per pattern.
const COMPILED_BYTES_MIN: usize = 1024;

/// Maximum nesting depth, because parsing is recursive.
const NEST_MAX: u32 = 32;

/// A pattern, anchored at both ends.
#[derive(Clone, Debug)]
pub struct Pattern(Regex);

/// Why a pattern cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    /// It is not a valid regular expression, or uses an unsupported feature such as look-around.
    #[error("'{text}' is not a valid regular expression: {why}")]
    Invalid {
        /// The pattern.
        text: String,
        /// The parser's error message.
        why: String,
    },
    /// The definition's patterns exceed the source size limit.
    #[error("the LIKE and UNLIKE expressions must not exceed {TEXT_BYTES_MAX} bytes in total")]
    TooLong,
    /// The definition's patterns exceed the compiled size limit.
    #[error(
        "'{text}' is not a valid regular expression: it has too many repetitions; all LIKE and UNLIKE expressions \
         together must compile to at most {COMPILED_BYTES_MAX} bytes"
    )]
    TooLarge {
        /// The pattern.
        text: String,
    },
}

/// The compiled pattern of each constraint, or `None` for a constraint without one.
pub type Compiled = Vec<Option<Result<Pattern, PatternError>>>;

/// Compiles the patterns of a definition's constraints, in order.
pub fn compile<'a>(patterns: impl Iterator<Item = Option<&'a str>>) -> Compiled {
    let mut budget = Budget { text: TEXT_BYTES_MAX, compiled: COMPILED_BYTES_MAX };
    patterns.map(|it| it.map(|text| budget.compile(text))).collect()
}

impl Pattern {
    /// Returns whether it matches the whole value.
    pub fn matches(&self, value: &str) -> bool {
        self.0.is_match(value)
    }
}

/// A log search expression.
#[derive(Clone, Debug)]
pub struct LogSearch {
    /// Set for literal text, since a substring search is about ten times faster.
    literal: Option<String>,
    regex: Regex,
}

impl LogSearch {
    /// Compiles a regular expression with the same limits as constraints.
    ///
    /// # Errors
    ///
    /// Fails if it is invalid or too large.
    pub fn new(text: &str) -> Result<Self, PatternError> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(PatternError::TooLong);
        }
        let no_room = build("", NEST_MAX, 0).err();
        match build(text, NEST_MAX, COMPILED_BYTES_MAX) {
            Ok(regex) => {
                let is_plain = !text.contains(['\\', '.', '+', '*', '?', '(', ')', '|', '[', ']', '{', '}', '^', '$']);
                Ok(Self { literal: is_plain.then(|| text.to_owned()), regex })
            }
            Err(error) if Some(&error) == no_room.as_ref() => Err(PatternError::TooLarge { text: text.to_owned() }),
            Err(error) => Err(PatternError::Invalid { text: text.to_owned(), why: error.to_string() }),
        }
    }

    /// Returns whether it matches anywhere in `line`.
    pub fn is_in(&self, line: &str) -> bool {
        self.literal.as_ref().map_or_else(|| self.regex.is_match(line), |it| line.contains(it.as_str()))
    }
}

/// The remaining budget for a definition's patterns.
struct Budget {
    text: usize,
    compiled: usize,
}

impl Budget {
    /// Compiles a pattern, doubling the size limit until it fits and charging that limit. This at most doubles the
    /// work.
    fn compile(&mut self, text: &str) -> Result<Pattern, PatternError> {
        let Some(left) = self.text.checked_sub(text.len()) else {
            self.text = 0;
            return Err(PatternError::TooLong);
        };
        self.text = left;
        let anchored = format!("^(?:{text})$");
        let invalid = |it: Error| PatternError::Invalid { text: text.to_owned(), why: it.to_string() };
        check(text).and_then(|()| check(&anchored)).map_err(invalid)?;
        let mut limit = COMPILED_BYTES_MIN;
        while limit <= self.compiled {
            if let Ok(regex) = build(&anchored, NEST_MAX + 2, limit) {
                self.compiled -= limit;
                return Ok(Pattern(regex));
            }
            limit *= 2;
        }
        // Skip the work of compiling later patterns.
        self.compiled = 0;
        Err(PatternError::TooLarge { text: text.to_owned() })
    }
}

/// Checks a pattern's syntax. Callers check it both alone, so that it cannot escape its enclosing group, and anchored.
/// A size limit of 0 always fails, so any other error is a syntax error.
fn check(text: &str) -> Result<(), Error> {
    let no_room = build("", NEST_MAX, 0).err();
    match build(text, NEST_MAX + 2, 0) {
        Err(error) if Some(&error) != no_room.as_ref() => Err(error),
        _ => Ok(()),
    }
}

fn build(text: &str, nest: u32, bytes: usize) -> Result<Regex, Error> {
    RegexBuilder::new(text).nest_limit(nest).size_limit(bytes).build()
}

/// A version's patterns, compiled on first use and shared between clones.
#[derive(Clone, Default)]
pub struct Patterns(Arc<OnceLock<Compiled>>);

impl Patterns {
    /// Returns the compiled patterns. The input must be the same on every call.
    pub fn of<'a>(&self, patterns: impl Iterator<Item = Option<&'a str>>) -> &Compiled {
        self.0.get_or_init(|| compile(patterns))
    }
}

impl PartialEq for Patterns {
    /// This is only a cache, so all values are equal.
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Patterns {}

impl fmt::Debug for Patterns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.get().is_some() { "compiled" } else { "not compiled" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn like(texts: &[&str]) -> Compiled {
        compile(texts.iter().map(|it| Some(*it)))
    }

    fn one(text: &str) -> Result<Pattern, PatternError> {
        like(&[text]).pop().flatten().expect("it has a pattern")
    }

    #[test]
    fn pattern_matches_whole_value() {
        for (text, value, expect) in [
            ("n[12]", "n1", true),
            ("n[12]", "n12", false),
            ("a|b", "b", true),
            ("a|b", "ab", false),
            ("rack-\\d+", "rack-07", true),
            (".", "é", true),
            ("\\w{60}", &"x".repeat(60), true),
            ("(?i)node", "NODE", true),
            ("", "", true),
        ] {
            assert_eq!(one(text).expect(text).matches(value), expect, "{text} of {value}");
        }
    }

    #[test]
    fn rejects_invalid_and_group_escaping_patterns() {
        for text in ["(", "a)|(?:b", "a(?=b)", "(a)\\1", "*", "[", "(?x)a#", &"(".repeat(99), "\\p{L}"] {
            assert!(matches!(one(text), Err(PatternError::Invalid { .. })), "{text}: {:?}", one(text));
        }
    }

    #[test]
    fn patterns_share_a_budget() {
        let fits = |texts: &[&str]| like(texts).iter().flatten().filter(|it| it.is_ok()).count();
        // As many node names as fit in the size limit.
        let names: Vec<String> = (0..160).map(|n| format!("node-{n:03}.dc1.example.org")).collect();
        assert_eq!(fits(&[&names.join("|")]), 1, "{} bytes", names.join("|").len());
        assert_eq!(fits(&["[a-z]+-[0-9]+"; 100]), 100);
        for text in ["\\w{100000}", "((a{99}){99}){99}", "(?:){4294967295}"] {
            assert_eq!(one(text).err(), Some(PatternError::TooLarge { text: text.to_owned() }));
        }
        assert_eq!(one(&"a".repeat(TEXT_BYTES_MAX + 1)).err(), Some(PatternError::TooLong));
        assert!(fits(&["\\w{500}"; 500]) < 20, "later patterns have no budget left");
        assert_eq!(like(&["\\w{100000}", "a"])[1].as_ref().map(Result::is_err), Some(true));
    }

    #[test]
    fn search_matches_anywhere_in_line() {
        for (text, line, expect) in [
            ("error", "an error occurred", true),
            ("error", "an Error occurred", false),
            ("(?i)error", "an Error occurred", true),
            ("a.b", "a+b", true),
            ("a+b", "a+b", false),
            ("a\\+b", "a+b", true),
            ("^an", "an error", true),
            ("[0-9]{3}$", "status 503", true),
            ("", "anything", true),
        ] {
            assert_eq!(LogSearch::new(text).expect(text).is_in(line), expect, "{text} in {line}");
        }
        assert!(matches!(LogSearch::new("("), Err(PatternError::Invalid { .. })));
        assert!(matches!(LogSearch::new("\\w{100000}"), Err(PatternError::TooLarge { .. })));
        assert!(matches!(LogSearch::new(&"a".repeat(TEXT_BYTES_MAX + 1)), Err(PatternError::TooLong)));
    }
}
