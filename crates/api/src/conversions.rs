//! Converts app files for the web UI, with the [`Converter`](crate::shared::converter::Converter) that the binary
//! provides.

mod handlers;
pub(crate) mod routes;
