//! Tests of persistent volumes.

pub(crate) mod imports;
pub(crate) mod residents;
pub(crate) mod volumes;
