//! The side that faces clients.

pub(crate) mod accept;
mod client;
mod connection;
mod handshake;
mod plan;
mod record;
mod request;
mod response;
