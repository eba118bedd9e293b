//! The side that faces apps and other gateways.

mod backend_search;
pub(crate) mod exchange;
pub(crate) mod pool;
pub(crate) mod upload;
