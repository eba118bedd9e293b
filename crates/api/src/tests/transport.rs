//! Tests of the HTTP server.

pub(crate) mod crowds;
pub(crate) mod long_lists;
pub(crate) mod pages;
pub(crate) mod served;
pub(crate) mod ui;
