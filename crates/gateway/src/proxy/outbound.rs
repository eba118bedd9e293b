//! The side that faces apps and other gateways.

pub(crate) mod exchange;
pub(crate) mod pool;
mod search;
pub(crate) mod upload;
