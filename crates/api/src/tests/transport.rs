//! Tests of the HTTP server.

pub(crate) mod cross_origin;
pub(crate) mod long_lists;
pub(crate) mod overload;
pub(crate) mod server;
pub(crate) mod ui;
