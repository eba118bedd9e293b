//! Tests of authentication and authorization.

pub(crate) mod access;
pub(crate) mod audit;
pub(crate) mod login;
pub(crate) mod run_policies;
pub(crate) mod secrets;
pub(crate) mod tls;
