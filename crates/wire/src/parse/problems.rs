//! Collects validation errors and warnings.

use crate::shell::clip;
use crate::v2::ErrorDetail;
use crate::work;
use serde_json::{Map, Value};

/// Limit on reported errors, and separately on warnings. Further errors are only counted. This is more than anyone
/// fixes at once, and keeps collection cheap.
const REPORTED_MAX: usize = 100;
/// Length limits for paths and messages, since both may echo the input.
const PATH_BYTES_MAX: usize = 256;
const ERROR_BYTES_MAX: usize = 1024;

/// The errors and warnings for one input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Problems {
    wrong_type: Vec<ErrorDetail>,
    invalid: Vec<ErrorDetail>,
    has_type_error: bool,
    n_reported: usize,
    n_omitted: usize,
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
    pub has_no_effect: bool,
}

impl Problems {
    /// Records a type error. `error` is one of Marathon's codes, such as `error.expected.jsstring`.
    pub fn wrong_type(&mut self, path: &str, error: &str) {
        self.has_type_error = true;
        if self.count_error() {
            push(&mut self.wrong_type, path, error);
        }
    }

    /// Records an invalid value.
    pub fn invalid(&mut self, path: &str, error: impl AsRef<str>) {
        if self.count_error() {
            push(&mut self.invalid, path, error.as_ref());
        }
    }

    /// Warns about a field that has no effect.
    pub(crate) fn no_effect(&mut self, path: &str, message: impl Into<String>) {
        self.warn("", [Warning { path: path.to_owned(), message: message.into(), has_no_effect: true }]);
    }

    /// Warns about a field that may not have the intended effect.
    pub(crate) fn suspicious(&mut self, path: &str, message: impl Into<String>) {
        self.warn("", [Warning { path: path.to_owned(), message: message.into(), has_no_effect: false }]);
    }

    /// Returns whether the warning limit is reached, so that callers can stop looking.
    pub(crate) fn warning_limit_reached(&self) -> bool {
        self.warnings.len() > REPORTED_MAX
    }

    /// Records an error for every NUL character.
    pub(crate) fn reject_nuls(&mut self, definition: &Map<String, Value>) {
        for path in crate::json::find_nuls(definition, REPORTED_MAX) {
            self.invalid(&path, "must not contain the character U+0000");
        }
    }

    /// Counts an error and returns whether it is within the reporting limit.
    fn count_error(&mut self) -> bool {
        let is_room = self.n_reported < REPORTED_MAX;
        if is_room {
            self.n_reported += 1;
        } else {
            self.n_omitted += 1;
        }
        is_room
    }

    /// Returns whether there are no errors. There may still be warnings.
    pub fn is_empty(&self) -> bool {
        self.n_reported == 0
    }

    /// Returns whether there is a type error.
    pub fn has_type_error(&self) -> bool {
        self.has_type_error
    }

    /// Returns the errors by path, type errors first, followed by the count of omitted ones.
    pub fn details(&self) -> Vec<ErrorDetail> {
        let more = (self.n_omitted > 0).then(|| ErrorDetail::new("/", &format!("and {} more", self.n_omitted)));
        self.wrong_type.iter().chain(&self.invalid).cloned().chain(more).collect()
    }

    /// Returns the warnings.
    pub fn warnings(&self) -> &[Warning] {
        &self.warnings
    }

    /// Merges the problems of a nested input at path `prefix`.
    pub fn merge_nested(&mut self, prefix: &str, part: Self) {
        self.has_type_error |= part.has_type_error;
        self.n_omitted += part.n_omitted;
        for (details, more) in [(&mut self.wrong_type, part.wrong_type), (&mut self.invalid, part.invalid)] {
            for ErrorDetail { path, mut errors } in more {
                let n_told = errors.len().min(REPORTED_MAX - self.n_reported);
                self.n_reported += n_told;
                self.n_omitted += errors.len() - n_told;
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
        for Warning { path, message, has_no_effect } in warnings {
            if self.warning_limit_reached() {
                return;
            }
            let (path, message) = if self.warnings.len() == REPORTED_MAX {
                (
                    "/".to_owned(),
                    "there is more to report, but further warnings are omitted: fix these first".to_owned(),
                )
            } else {
                (clip(&format!("{prefix}{path}"), PATH_BYTES_MAX), clip(&message, ERROR_BYTES_MAX))
            };
            self.warnings.push(Warning { path, message, has_no_effect });
        }
    }

    /// Returns `value` with the warnings if there are no errors.
    pub fn into_result<T>(self, value: T) -> Result<(T, Vec<Warning>), Self> {
        if self.is_empty() { Ok((value, self.warnings)) } else { Err(self) }
    }

    /// Turns warnings about fields with no effect into errors.
    pub fn from_no_effect_warnings(warnings: &[Warning]) -> Self {
        let mut problems = Self::default();
        for it in warnings.iter().filter(|it| it.has_no_effect) {
            problems.invalid(&it.path, &it.message);
        }
        problems
    }
}

fn push(details: &mut Vec<ErrorDetail>, path: &str, error: &str) {
    let (path, error) = (clip(path, PATH_BYTES_MAX), clip(error, ERROR_BYTES_MAX));
    work::record(details.len() + path.len() + error.len());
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
        problems.wrong_type("/cmd", "error.expected.jsstring");
        let details = problems.details();
        assert_eq!(details.len(), REPORTED_MAX + 1);
        assert_eq!(details[REPORTED_MAX], ErrorDetail::new("/", "and 901 more"));
        assert!(problems.has_type_error(), "even though the error was omitted");

        let mut whole = Problems::default();
        whole.invalid("/id", "wrong");
        whole.merge_nested("(3)", problems);
        let details = whole.details();
        assert_eq!((&*details[1].path, details.len()), ("(3)/args(0)", REPORTED_MAX + 1));
        assert_eq!(details[REPORTED_MAX], ErrorDetail::new("/", "and 902 more"));
        assert!(whole.has_type_error());
    }

    #[test]
    fn limits_errors_at_one_path() {
        let mut problems = Problems::default();
        for n in 0..1000 {
            problems.invalid("/args", format!("wrong {n}"));
        }
        let details = problems.details();
        assert_eq!(details[0].errors.len(), REPORTED_MAX);
        assert_eq!(details[1], ErrorDetail::new("/", "and 900 more"));
    }

    #[test]
    fn truncates_echoed_input() {
        let mut problems = Problems::default();
        problems.invalid(&"ü".repeat(1_000_000), "ü".repeat(1_000_000));
        let reported = &problems.details()[0];
        assert!(reported.path.len() < 300 && reported.errors[0].len() < 1100, "{}", reported.path);
        for n in 0..1000 {
            problems.no_effect(&format!("/{n}"), "unknown");
        }
        assert_eq!(problems.warnings().len(), REPORTED_MAX + 1);
        assert!(problems.warnings()[REPORTED_MAX].message.starts_with("there is more"));
    }
}
