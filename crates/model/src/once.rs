//! Requests that are carried out once, however often they come.

use super::{DeploymentId, Moment};
use serde::{Deserialize, Serialize};

/// So long it is remembered that a request was carried out, milliseconds.
pub const ONCE_MS: u64 = 24 * 60 * 60 * 1000;

/// So many such requests are remembered; beyond that the oldest are forgotten earlier.
pub const ONCE_KEPT: usize = 10_000;

/// 128 bits of a sum by which texts are told apart: the texts themselves are not kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Sum(pub u64, pub u64);

/// The name that a client gives a request, so that it can send it again without a second thought.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Once {
    /// The name's sum.
    pub key: Sum,
    /// The sum of what is asked for: another request must not have the same name.
    pub body: Sum,
}

/// What came of a request that is carried out once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answered {
    /// Which request.
    pub once: Once,
    /// The deployment that carries it out.
    pub deployment: DeploymentId,
    /// When.
    pub at: Moment,
}
