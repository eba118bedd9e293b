//! Gives `consulrs` the request and response types that `patches/reqwest` accepts.

pub use current::*;
