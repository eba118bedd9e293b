//! Totals by app, group, environment or label.

use super::{Allocation, Charge};
use crate::state::State;
use model::{AppId, PathId};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// What the lines of a cost report stand for. Each app belongs to exactly one line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Grouping {
    /// An app or pod.
    #[default]
    App,
    /// The group that directly contains the app.
    Group,
    /// The environment that contains the app, such as a preview, or else its top-level group.
    Environment,
    /// The value of this label.
    Label(String),
}

/// The error for a malformed [`Grouping`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("must be app, group, env or label:KEY, such as label:team")]
pub struct ParseGroupingError;

impl Grouping {
    /// Returns the name of an app's line, or `None` if it lacks the label or is in no environment.
    fn line_of(&self, state: &State, app: &AppId) -> Option<String> {
        let path = PathId::from(app);
        match self {
            Self::App => Some(app.to_string()),
            Self::Group => Some(path.parent().to_string()),
            Self::Environment => match state.environment_of(&path) {
                Some(environment) => Some(environment.path.to_string()),
                None => path.parent().segments().next().map(|it| format!("/{it}")),
            },
            Self::Label(key) => {
                state.app(app)?.current.spec.policy.marathon_label(key).filter(|it| !it.is_empty()).map(str::to_owned)
            }
        }
    }
}

impl Allocation {
    /// Returns the totals of the apps at or under `path`, most expensive first.
    pub fn lines(&self, state: &State, path: &PathId, by: &Grouping) -> Vec<(Option<String>, Charge)> {
        let mut lines: BTreeMap<Option<String>, Charge> = BTreeMap::new();
        for (app, charge) in self.apps_in(path) {
            let sum = lines.entry(by.line_of(state, app)).or_default();
            *sum = sum.plus(charge);
        }
        let mut lines: Vec<_> = lines.into_iter().collect();
        lines.sort_by_key(|(_, it)| Reverse(it.spend.cost));
        lines
    }
}

impl FromStr for Grouping {
    type Err = ParseGroupingError;

    fn from_str(text: &str) -> Result<Self, ParseGroupingError> {
        match (text, text.strip_prefix("label:")) {
            ("app", _) => Ok(Self::App),
            ("group", _) => Ok(Self::Group),
            ("env", _) => Ok(Self::Environment),
            (_, Some(key)) if !key.is_empty() => Ok(Self::Label(key.to_owned())),
            _ => Err(ParseGroupingError),
        }
    }
}

impl fmt::Display for Grouping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::App => f.write_str("app"),
            Self::Group => f.write_str("group"),
            Self::Environment => f.write_str("env"),
            Self::Label(key) => write!(f, "label:{key}"),
        }
    }
}
