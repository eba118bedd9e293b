//! The launch queue: apps and pods that are missing instances, and why.

use super::{App, Number, Pod};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Response of `GET /v2/queue` (RAML `Queue`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Queue {
    /// The apps and pods that are missing instances.
    pub queue: Vec<QueueItem>,
}

/// An app or pod that is missing instances (RAML `QueueItem`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueItem {
    /// The app; absent for a pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<App>,
    /// The pod; absent for an app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod: Option<Pod>,
    /// Number of missing instances.
    pub count: u32,
    /// The launch backoff after failures.
    pub delay: Delay,
    /// When it started waiting.
    pub since: String,
    /// A summary of the placement attempt.
    pub processed_offers_summary: ProcessedOffersSummary,
    /// The rejected nodes, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_unused_offers: Option<Vec<UnusedOffer>>,
}

/// A node that was rejected for placement (RAML `UnusedOffer`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct UnusedOffer {
    /// The node's free resources.
    pub offer: Offer,
    /// Why the node was rejected.
    pub reason: Vec<String>,
    /// When the node was evaluated.
    pub timestamp: String,
}

/// A node's free resources (RAML `Offer`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Offer {
    /// The node's name, because each node has one fixed offer.
    pub id: String,
    /// The node's address.
    pub hostname: String,
    /// The node's name.
    pub agent_id: String,
    /// Free resources.
    pub resources: Vec<OfferResource>,
    /// Node attributes that constraints can refer to.
    pub attributes: Vec<AgentAttribute>,
}

/// A scalar resource or a set of port ranges (RAML `OfferResource`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct OfferResource {
    /// `cpus`, `mem`, `disk` or `ports`.
    pub name: String,
    /// Always `*`.
    pub role: String,
    /// The amount of a scalar resource.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scalar: Option<Number>,
    /// The port ranges.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ranges: Option<Vec<NumberRange>>,
}

/// An inclusive range (RAML `NumberRange`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NumberRange {
    /// The first number.
    pub begin: u16,
    /// The last number.
    pub end: u16,
}

/// An attribute of a node (RAML `AgentAttribute`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AgentAttribute {
    /// Its name.
    pub name: String,
    /// Its value.
    pub text: String,
}

impl QueueItem {
    /// Returns the path of the app or pod.
    pub fn id(&self) -> &str {
        let app = self.app.as_ref().map(|it| &it.id);
        app.or(self.pod.as_ref().map(|it| &it.id)).map_or("", String::as_str)
    }
}

/// A launch delay (RAML `QueueDelay`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Delay {
    /// Time until the next launch attempt.
    pub time_left_seconds: u64,
    /// Whether the delay has elapsed.
    pub overdue: bool,
}

/// A summary of placement, with each node as one offer (RAML `ProcessedOffersSummary`).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProcessedOffersSummary {
    /// Nodes evaluated.
    pub processed_offers_count: Number,
    /// Nodes rejected.
    pub unused_offers_count: Number,
    /// When a node was last rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_unused_offer_at: Option<String>,
    /// When an instance was last placed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used_offer_at: Option<String>,
    /// Rejection reasons, in evaluation order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reject_summary_last_offers: Option<Vec<DeclinedOfferStep>>,
    /// The same as `rejectSummaryLastOffers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reject_summary_launch_attempt: Option<Vec<DeclinedOfferStep>>,
}

/// One placement filter (RAML `DeclinedOfferStep`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeclinedOfferStep {
    /// Marathon's name for the reason.
    pub reason: String,
    /// Nodes rejected by this filter.
    pub declined: u32,
    /// Nodes that reached this filter.
    pub processed: u32,
}
