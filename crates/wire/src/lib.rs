//! The wire format of the REST API: request and response types, with their parsers and renderers.

pub mod codes;
pub mod definition;
pub mod diff;
pub mod from_wire;
pub mod json;
pub mod limits;
pub mod schemas;
pub mod time;
pub mod to_wire;
pub mod v2;
pub mod v3;
pub mod words;
pub mod work;

pub mod user;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
