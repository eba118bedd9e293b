//! Outbound HTTP that honours `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY`.
//!
//! - `routes`: which proxy, if any, a URL uses.
//! - `hop`: connections to and through one proxy.
//! - `client`: an HTTP client built on both.
//!
//! Health checks, Consul, Docker and cluster RPC do not use this module, so they always connect directly.

mod client;
mod hop;
mod routes;
pub mod tls;

pub use client::Client;
pub use hop::{Proxy, ProxyError, Stream};
pub use routes::Proxies;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
