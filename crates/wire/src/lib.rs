//! The wire format of the REST API: request and response types, with their parsers and renderers.

pub mod codes;
pub mod definition;
pub mod diff;
pub mod json;
pub mod limits;
pub mod parse;
pub mod render;
pub mod schemas;
pub mod shell;
pub mod time;
pub mod v2;
pub mod v3;
pub mod work;

pub mod user;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
