//! The API client: contexts, credentials, requests and event streams.

pub(crate) mod contexts;
pub(crate) mod keeper;
pub(crate) mod origin;
pub(crate) mod remote;
pub(crate) mod session;
pub(crate) mod sse;
pub(crate) mod stream;
