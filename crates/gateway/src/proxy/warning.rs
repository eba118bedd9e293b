//! A configuration problem that only traffic reveals.

use super::signal::now_ms;
use arc_swap::ArcSwapOption;
use std::sync::Arc;

/// How long a warning lasts, so that it ends by itself after a fix.
const SHOWN_MS: u64 = 60 * 60 * 1000;
/// Requests that raise a warning again within this time cost only a read.
const RENEWAL_MS: u64 = 60 * 1000;

/// The latest message, and when it was raised.
#[derive(Default)]
pub(crate) struct Warning(ArcSwapOption<(u64, String)>);

impl Warning {
    pub(crate) fn raise(&self, message: impl FnOnce() -> String) {
        if self.0.load().as_deref().is_none_or(|(raised_ms, _)| raised_ms + RENEWAL_MS < now_ms()) {
            self.0.store(Some(Arc::new((now_ms(), message()))));
        }
    }

    pub(crate) fn current(&self) -> Option<String> {
        let (raised_ms, message) = &*self.0.load_full()?;
        (now_ms() < raised_ms + SHOWN_MS).then(|| message.clone())
    }
}
