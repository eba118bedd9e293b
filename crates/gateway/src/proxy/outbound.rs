//! The side that faces apps and other gateways.

mod backend_search;
pub(crate) mod download;
pub(crate) mod exchange;
pub(crate) mod external;
pub(super) mod http1;
pub(crate) mod pool;
mod tls;
pub(crate) mod upload;
