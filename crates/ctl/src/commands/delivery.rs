//! Commands for releases, previews and performance gates.

pub(crate) mod env;
pub(crate) mod perf;
pub(crate) mod preview;
pub(crate) mod release;
