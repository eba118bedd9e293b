//! Collects validation errors and warnings.

use crate::v2::ErrorDetail;
use crate::words::clip;
use crate::work;
use serde_json::{Map, Value};

/// Limit on reported errors, and separately on warnings. Further errors are only counted. This is more than anyone
/// fixes at once, and keeps collection cheap.
const TOLD_MAX: usize = 100;
/// Length limits for paths and messages, since both may echo the input.
const PATH_BYTES_MAX: usize = 256;
const ERROR_BYTES_MAX: usize = 1024;

/// The errors and warnings for one input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Problems {
    shape: Vec<ErrorDetail>,
    invalid: Vec<ErrorDetail>,
    is_misshapen: bool,
    n_told: usize,
    n_untold: usize,
    warnings: Vec<Warning>,
}

/// Something that is accepted but may be a mistake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// The field's path.
    pub path: String,
    /// The issue, and what may have been intended.
    pub message: String,
    /// The field has no effect at all, which is an error in strict mode.
    pub is_void: bool,
}

impl Problems {
    /// Records a type error. `error` is one of Marathon's codes, such as `error.expected.jsstring`.
    pub fn shape(&mut self, path: &str, error: &str) {
        self.is_misshapen = true;
        if self.is_room() {
            push(&mut self.shape, path, error);
        }
    }

    /// Records an invalid value.
    pub fn invalid(&mut self, path: &str, error: impl AsRef<str>) {
        if self.is_room() {
            push(&mut self.invalid, path, error.as_ref());
        }
    }

    /// Warns about a field that has no effect.
    pub(crate) fn void(&mut self, path: &str, message: impl Into<String>) {
        self.warn("", [Warning { path: path.to_owned(), message: message.into(), is_void: true }]);
    }

    /// Warns about a field that may not have the intended effect.
    pub(crate) fn odd(&mut self, path: &str, message: impl Into<String>) {
        self.warn("", [Warning { path: path.to_owned(), message: message.into(), is_void: false }]);
    }

    /// Returns whether the warning limit is reached, so that callers can stop looking.
    pub(crate) fn has_warned_enough(&self) -> bool {
        self.warnings.len() > TOLD_MAX
    }

    /// Records an error for every NUL character.
    pub(crate) fn nuls(&mut self, definition: &Map<String, Value>) {
        for path in crate::json::nuls(definition, TOLD_MAX) {
            self.invalid(&path, "must not contain the character U+0000");
        }
    }

    /// Counts an error and returns whether it is within the reporting limit.
    fn is_room(&mut self) -> bool {
        let is_room = self.n_told < TOLD_MAX;
        if is_room {
            self.n_told += 1;
        } else {
            self.n_untold += 1;
        }
        is_room
    }

    /// Returns whether there are no errors. There may still be warnings.
    pub fn is_empty(&self) -> bool {
        self.n_told == 0
    }

    /// Returns whether there is a type error.
    pub fn is_misshapen(&self) -> bool {
        self.is_misshapen
    }

    /// Returns the errors by path, type errors first, followed by the count of omitted ones.
    pub fn details(&self) -> Vec<ErrorDetail> {
        let more = (self.n_untold > 0).then(|| ErrorDetail::new("/", &format!("and {} more", self.n_untold)));
        self.shape.iter().chain(&self.invalid).cloned().chain(more).collect()
    }

    /// Returns the warnings.
    pub fn warnings(&self) -> &[Warning] {
        &self.warnings
    }

    /// Merges the problems of a nested input at path `prefix`.
    pub fn absorb(&mut self, prefix: &str, part: Self) {
        self.is_misshapen |= part.is_misshapen;
        self.n_untold += part.n_untold;
        for (details, more) in [(&mut self.shape, part.shape), (&mut self.invalid, part.invalid)] {
            for ErrorDetail { path, mut errors } in more {
                let n_told = errors.len().min(TOLD_MAX - self.n_told);
                self.n_told += n_told;
                self.n_untold += errors.len() - n_told;
                errors.truncate(n_told);
                if !errors.is_empty() {
                    let path =
                        if path == "/" { prefix.to_owned() } else { clip(&format!("{prefix}{path}"), PATH_BYTES_MAX) };
                    details.push(ErrorDetail { path, errors });
                }
            }
        }
        self.warn(prefix, part.warnings);
    }

    /// Merges the warnings of a nested input at path `prefix`.
    pub fn warn(&mut self, prefix: &str, warnings: impl IntoIterator<Item = Warning>) {
        for Warning { path, message, is_void } in warnings {
            if self.has_warned_enough() {
                return;
            }
            let (path, message) = if self.warnings.len() == TOLD_MAX {
                (
                    "/".to_owned(),
                    "there is more to report, but further warnings are omitted: fix these first".to_owned(),
                )
            } else {
                (clip(&format!("{prefix}{path}"), PATH_BYTES_MAX), clip(&message, ERROR_BYTES_MAX))
            };
            self.warnings.push(Warning { path, message, is_void });
        }
    }

    /// Returns `value` with the warnings if there are no errors.
    pub fn into_result<T>(self, value: T) -> Result<(T, Vec<Warning>), Self> {
        if self.is_empty() { Ok((value, self.warnings)) } else { Err(self) }
    }

    /// Turns warnings about fields with no effect into errors.
    pub fn of_void(warnings: &[Warning]) -> Self {
        let mut problems = Self::default();
        for it in warnings.iter().filter(|it| it.is_void) {
            problems.invalid(&it.path, &it.message);
        }
        problems
    }
}

fn push(details: &mut Vec<ErrorDetail>, path: &str, error: &str) {
    let (path, error) = (clip(path, PATH_BYTES_MAX), clip(error, ERROR_BYTES_MAX));
    work::did(details.len() + path.len() + error.len());
    match details.iter_mut().find(|it| it.path == path) {
        Some(there) => there.errors.push(error),
        None => details.push(ErrorDetail::new(&path, &error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_reported_errors_and_counts_the_rest() {
        let mut problems = Problems::default();
        for n in 0..1000 {
            problems.invalid(&format!("/args({n})"), "wrong");
        }
        problems.shape("/cmd", "error.expected.jsstring");
        let details = problems.details();
        assert_eq!(details.len(), TOLD_MAX + 1);
        assert_eq!(details[TOLD_MAX], ErrorDetail::new("/", "and 901 more"));
        assert!(problems.is_misshapen(), "even though the error was omitted");

        let mut whole = Problems::default();
        whole.invalid("/id", "wrong");
        whole.absorb("(3)", problems);
        let details = whole.details();
        assert_eq!((&*details[1].path, details.len()), ("(3)/args(0)", TOLD_MAX + 1));
        assert_eq!(details[TOLD_MAX], ErrorDetail::new("/", "and 902 more"));
        assert!(whole.is_misshapen());
    }

    #[test]
    fn limits_errors_at_one_path() {
        let mut problems = Problems::default();
        for n in 0..1000 {
            problems.invalid("/args", format!("wrong {n}"));
        }
        let details = problems.details();
        assert_eq!(details[0].errors.len(), TOLD_MAX);
        assert_eq!(details[1], ErrorDetail::new("/", "and 900 more"));
    }

    #[test]
    fn truncates_echoed_input() {
        let mut problems = Problems::default();
        problems.invalid(&"ü".repeat(1_000_000), "ü".repeat(1_000_000));
        let told = &problems.details()[0];
        assert!(told.path.len() < 300 && told.errors[0].len() < 1100, "{}", told.path);
        for n in 0..1000 {
            problems.void(&format!("/{n}"), "unknown");
        }
        assert_eq!(problems.warnings().len(), TOLD_MAX + 1);
        assert!(problems.warnings()[TOLD_MAX].message.starts_with("there is more"));
    }
}
