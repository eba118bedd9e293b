//! Container logs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A log line from `GET /v3/logs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LoggedLine {
    /// When Docker read the line, in RFC 3339 format (UTC, nine decimals).
    pub time: String,
    /// Its app or pod.
    pub app: String,
    /// The task ID.
    pub instance: String,
    /// The pod's container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    /// Its node.
    pub node: String,
    /// `stdout` or `stderr`.
    pub stream: String,
    /// The line, without the newline.
    pub text: String,
    /// With `exact=true`: a chunk of a job's output in Base64, in place of `text`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<String>,
    /// With `exact=true`: whether this is the instance's last chunk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub last: bool,
}

/// A notice about missing lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogNotice {
    /// A readable description.
    pub message: String,
    /// The instance whose lines were skipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// The node whose response was missing or incomplete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Number of skipped lines, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lines: Option<u64>,
}

/// A notice in an NDJSON stream.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogNoticeLine {
    /// The notice.
    pub notice: LogNotice,
}

/// The data of a server-sent event from `GET /v3/logs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogLines {
    /// Lines in chronological order.
    pub lines: Vec<LoggedLine>,
    /// Notices about missing lines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<LogNotice>,
}
