//! Idempotency keys.

use crate::{ClusterTime, DeploymentId};
use serde::{Deserialize, Serialize};

/// How long an idempotency key is retained.
pub const IDEMPOTENCY_TTL_MS: u64 = 24 * 60 * 60 * 1000;

/// Maximum number of idempotency keys. Beyond it, the oldest are dropped early.
pub const IDEMPOTENCY_KEYS_MAX: usize = 10_000;

/// A 128-bit hash, stored in place of the original text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Hash128(pub u64, pub u64);

/// A client's idempotency key, which makes a request safe to retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdempotencyKey {
    /// The hash of the key.
    pub key: Hash128,
    /// The hash of the request. A different request must not reuse the key.
    pub body: Hash128,
}

/// The result of a request with an idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompletedRequest {
    /// The request's key.
    pub once: IdempotencyKey,
    /// The deployment that it started.
    pub deployment: DeploymentId,
    /// When it was applied.
    pub at: ClusterTime,
}
