//! Logging configuration.

use super::Violations;
use clap::ValueEnum;
use serde::Deserialize;
use tracing_subscriber::EnvFilter;

/// The default filter. Two of the agent's dependencies are noisy, and one of them logs secrets.
const DEFAULT_FILTER: &str = "info,consulrs=warn,rustify=off";

/// The log format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum LogFormat {
    /// Human-readable text
    #[default]
    Text,
    /// One JSON object per line
    Json,
}

/// The validated logging configuration.
#[derive(Debug)]
pub(crate) struct LogConfig {
    pub(crate) filter: EnvFilter,
    /// The source text of `filter`.
    pub(crate) directives: String,
    pub(crate) format: LogFormat,
}

impl LogConfig {
    pub(crate) fn check(filter: Option<&str>, format: Option<LogFormat>, violations: &mut Violations) -> Self {
        let directives = filter.unwrap_or(DEFAULT_FILTER).to_owned();
        let filter = EnvFilter::try_new(&directives).unwrap_or_else(|err| {
            violations.add("log", format!("`{directives}` is not a valid log filter: {err}"));
            EnvFilter::default()
        });
        Self { filter, directives, format: format.unwrap_or_default() }
    }
}
