//! The interface between the `/logging` endpoints and the process's log configuration.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

/// Run-time control of log levels.
pub trait Logging: Debug + Send + Sync {
    /// Returns the explicitly set level of each logger. `ROOT` is the default for all others.
    fn levels(&self) -> BTreeMap<String, String>;

    /// Sets a logger's level, permanently or for the given duration.
    ///
    /// # Errors
    ///
    /// Returns a message for the user. Nothing is changed.
    fn set(&self, logger: &str, level: Level, lasts: Option<Duration>) -> Result<(), String>;
}

/// A log level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    Off,
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}

impl Level {
    /// All levels, least verbose first.
    pub const ALL: [Self; 6] = [Self::Off, Self::Error, Self::Warn, Self::Info, Self::Debug, Self::Trace];

    /// Returns the lowercase name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Error => "error",
            Self::Warn => "warn",
            Self::Info => "info",
            Self::Debug => "debug",
            Self::Trace => "trace",
        }
    }

    /// Parses a level name, ignoring case.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name().eq_ignore_ascii_case(text))
    }
}
