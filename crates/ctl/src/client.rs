//! The API client: contexts, credentials, requests and event streams.

pub(crate) mod contexts;
pub(crate) mod provenance;
pub(crate) mod remote;
pub(crate) mod session;
pub(crate) mod sse;
pub(crate) mod stdio;
pub(crate) mod stream;
pub(crate) mod temp_group;
pub(crate) mod token_store;
