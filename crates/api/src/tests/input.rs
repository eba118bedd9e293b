//! Tests of request validation.

pub(crate) mod bad_fields;
pub(crate) mod bad_input;
pub(crate) mod dialects;
pub(crate) mod linear;
pub(crate) mod problems;
