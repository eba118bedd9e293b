//! What the requests of one incoming HTTP connection have in common.

use crate::proxy::activity::Activity;
use crate::proxy::headers::Remote;
use crate::proxy::shared::Permit;
use crate::proxy::worker::Worker;
use model::AppId;
use std::rc::Rc;
use std::sync::Arc;

/// An incoming HTTP connection. It lives until its last request or upgraded stream has ended.
pub(super) struct Client {
    pub(super) worker: Rc<Worker>,
    pub(super) origin: Origin,
    pub(super) activity: Arc<Activity>,
    pub(super) _permit: Permit,
}

/// Where a connection came from.
pub(super) enum Origin {
    /// The HTTP or HTTPS port or, with `port`, a TCP route in HTTP mode.
    Public { remote: Remote, port: Option<u16> },
    /// A service address.
    Service { caller: Option<AppId>, target: AppId, port: u16 },
    /// The gateway of the node with this agent ID.
    Peer { agent: u64, since: u64 },
}
