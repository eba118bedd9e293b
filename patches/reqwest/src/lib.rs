//! Gives `consulrs` the version of `reqwest` that the rest of the workspace uses.
//!
//! `consulrs` asks for 0.11, which brings its own versions of hyper, h2 and rustls, and OpenSSL as well. The calls that
//! it makes are the same in 0.12. Remove this crate and `patches/http` when `consulrs` has a newer release.

pub use current::*;
