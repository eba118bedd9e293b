//! Tests of request validation.

pub(crate) mod bad_fields;
pub(crate) mod bad_input;
pub(crate) mod input_formats;
pub(crate) mod input_limits;
pub(crate) mod problems;
