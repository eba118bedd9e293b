//! The side that faces clients.

pub(crate) mod accept;
mod client;
mod connection;
pub(super) mod escaping;
mod handshake;
mod held;
mod http1;
pub(super) mod input;
mod local;
mod passthrough;
mod plan;
mod record;
mod remainder;
mod request;
mod response;
pub(super) mod stream;
mod timeout;
mod tunnel;
mod unparsed;
mod with_options;
