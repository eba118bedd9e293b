//! HTTP building blocks that every handler uses: requests, responses, errors and connections.

pub(crate) mod bodies;
pub(crate) mod compress;
pub(crate) mod connection;
pub mod error;
pub(crate) mod host_cookies;
pub mod origin;
pub mod panics;
pub(crate) mod problem;
pub(crate) mod proxy;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod socket;
pub(crate) mod stream;
pub mod subscribers;
pub(crate) mod times;
pub mod ui;
pub mod user;
