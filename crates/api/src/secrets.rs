//! Secrets and run policies.

pub(crate) mod passwords;
pub(crate) mod routes;
pub(crate) mod run_policies;
pub(crate) mod values;
