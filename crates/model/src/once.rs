//! Idempotency keys.

use super::{DeploymentId, Moment};
use serde::{Deserialize, Serialize};

/// How long an idempotency key is retained.
pub const ONCE_MS: u64 = 24 * 60 * 60 * 1000;

/// Maximum number of idempotency keys. Beyond it, the oldest are dropped early.
pub const ONCE_KEPT: usize = 10_000;

/// A 128-bit hash, stored in place of the original text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Sum(pub u64, pub u64);

/// A client's idempotency key, which makes a request safe to retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Once {
    /// The hash of the key.
    pub key: Sum,
    /// The hash of the request. A different request must not reuse the key.
    pub body: Sum,
}

/// The result of a request with an idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answered {
    /// The request's key.
    pub once: Once,
    /// The deployment that it started.
    pub deployment: DeploymentId,
    /// When it was applied.
    pub at: Moment,
}
