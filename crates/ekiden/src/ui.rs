//! The embedded web UI, built by `make ui`.

use api::transport::ui::Asset;

/// Empty if the UI was not built.
pub(crate) const ASSETS: &[Asset] = include!(concat!(env!("OUT_DIR"), "/ui.rs"));
