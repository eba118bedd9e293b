//! What containers wrote.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A line that a container wrote: one of `GET /v3/logs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LoggedLine {
    /// When the engine read it: RFC 3339, UTC, nine decimals.
    pub time: String,
    /// Its app or pod.
    pub app: String,
    /// Its instance, as a task's id.
    pub instance: String,
    /// The pod's container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    /// Its node.
    pub node: String,
    /// `stdout` or `stderr`.
    pub stream: String,
    /// The line, without its end.
    pub text: String,
    /// With `exact=true`: a chunk of a job's output in Base64, in place of `text`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<String>,
    /// With `exact=true`: whether this is the instance's last chunk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub last: bool,
}

/// What is said about lines that are missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogNotice {
    /// For people.
    pub message: String,
    /// Whose lines were left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// The node that did not answer, or not to the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// How many lines were left out, where that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lines: Option<u64>,
}

/// A notice where each line is an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogNoticeLine {
    /// The notice.
    pub notice: LogNotice,
}

/// The data of an event of `GET /v3/logs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogLines {
    /// Lines, in the order of time.
    pub lines: Vec<LoggedLine>,
    /// What is missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<LogNotice>,
}
