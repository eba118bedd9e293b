//! The JSON format of the HTTP API, shared by the server and the CLI.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`v2`], [`v3`] | Request and response types: Marathon's and Ekiden's |
//! | [`json`], [`parse`] | Strict JSON parsing, and validation into the cluster's types |
//! | [`render`] | Conversion of stored definitions to JSON |
//! | [`settings`] | Ekiden's settings as the labels of a definition |
//! | [`limits`], [`schemas`], [`codes`] | Size limits, JSON schemas and error codes |
//! | [`problem_kinds`] | The kinds of problem that a cluster can have, with their runbooks |
//! | [`definition`], [`diff`] | Offline validation and comparison of definitions |
//! | [`time`], [`shell`], [`user`] | Timestamps and durations, shell command lines and user names |
//! | [`build`] | The versions of binaries, and their comparison |
//! | [`work`] | Work counters for complexity tests |

pub mod build;
pub mod codes;
pub mod definition;
pub mod diff;
pub mod json;
pub mod limits;
pub mod parse;
pub mod problem_kinds;
pub mod render;
pub mod schemas;
pub mod settings;
pub mod shell;
pub mod time;
pub mod v2;
pub mod v3;
pub mod work;

pub mod user;

pub use model::FORMAT_VERSION;
pub use model::PUBLIC_IP_ATTRIBUTE;
pub use model::Redactor;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
