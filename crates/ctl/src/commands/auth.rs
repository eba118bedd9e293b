//! Commands for logins, tokens and contexts.

pub(crate) mod audit;
pub(crate) mod context;
pub(crate) mod login;
pub(crate) mod logout;
pub(crate) mod token;
pub(crate) mod whoami;
