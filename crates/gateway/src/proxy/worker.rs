//! The state of one worker thread. A connection stays on its worker, and so do the connections to apps that it uses.

use super::outbound::pool::Pool;
use super::shared::Shared;
use std::sync::Arc;

/// The state of one worker thread.
pub(crate) struct Worker {
    pub(crate) shared: Arc<Shared>,
    pub(crate) pool: Pool,
}
