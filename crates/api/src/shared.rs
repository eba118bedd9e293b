//! Long-lived services that the handlers of several features share.

pub(crate) mod archive;
pub(crate) mod audit;
pub mod backups;
pub(crate) mod callbacks;
pub(crate) mod journal;
pub(crate) mod line;
pub mod logging;
pub mod metrics;
pub(crate) mod printed;
pub(crate) mod told;
