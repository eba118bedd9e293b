//! Server information, logging and metrics.

use super::Number;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Response of `GET /v2/info` (RAML `MarathonInfo`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Info {
    /// Always `marathon`, which clients expect.
    pub name: String,
    /// The Marathon version that this API is compatible with.
    pub version: String,
    /// The actual product, version and commit, such as `ekiden 0.5.0 1a2b3c4d`.
    pub buildref: String,
    /// Whether there is a leader.
    pub elected: bool,
    /// The leader, `host:port`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// The cluster ID.
    #[serde(default, rename = "frameworkId", skip_serializing_if = "Option::is_none")]
    pub framework_id: Option<String>,
    /// The Marathon settings that apply to Ekiden.
    pub marathon_config: MarathonConfig,
    /// Placeholders for clients that require ZooKeeper settings.
    pub zookeeper_config: ZooKeeperConfig,
    /// Where the API listens.
    pub http_config: HttpConfig,
}

/// The Marathon settings that apply to Ekiden (RAML `MarathonConfig`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MarathonConfig {
    /// `ekiden`.
    pub framework_name: String,
    /// Whether the cluster has other servers.
    pub ha: bool,
    /// Whether instances survive a control plane outage.
    pub checkpoint: bool,
    /// This server's host name.
    pub hostname: String,
    /// Start of the service port range.
    pub local_port_min: u16,
    /// End of the service port range, exclusive.
    pub local_port_max: u16,
    /// Always empty.
    pub executor: String,
    /// Always empty.
    pub features: Vec<String>,
    /// Always empty: there is no Mesos.
    pub master: String,
    /// Always `*`.
    pub mesos_role: String,
    /// Docker's name for the bridge network.
    pub mesos_bridge_name: String,
    /// Timeout for connecting to the leader, in milliseconds.
    pub leader_proxy_connection_timeout_ms: u64,
    /// Timeout for the start of the leader's response, in milliseconds.
    pub leader_proxy_read_timeout_ms: u64,
    /// Always 0. Each app's `unreachableStrategy` applies instead.
    pub task_lost_expunge_initial_delay: u64,
    /// Always 0.
    pub task_lost_expunge_interval: u64,
    /// The URL of the web UI.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webui_url: Option<String>,
}

/// Placeholder settings; Ekiden does not use ZooKeeper (RAML `ZooKeeperConfig`).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ZooKeeperConfig {
    /// Always empty.
    pub zk: String,
    /// How many versions of an app are kept.
    pub zk_max_versions: u32,
    /// Always 0.
    pub zk_connection_timeout: u32,
    /// Always 0.
    pub zk_session_timeout: u32,
    /// Always 0.
    pub zk_timeout: u32,
}

/// Where the API listens (RAML `HttpConfig`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HttpConfig {
    /// The HTTP port.
    pub http_port: u16,
    /// The HTTPS port, or 0 if there is none.
    pub https_port: u16,
}

/// Response of `GET /v2/leader` (RAML `LeaderInfo`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LeaderInfo {
    /// `host:port`.
    pub leader: String,
}

/// A message (RAML `Message`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Message {
    /// The message text.
    pub message: String,
}

/// Response of `GET /v2/plugins`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PluginList {
    /// Always empty.
    pub plugins: Vec<()>,
}

/// Response of `GET /v2/eventSubscriptions`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CallbackUrls {
    /// The URLs that events are posted to.
    pub callback_urls: Vec<String>,
}

/// Request and response of `POST /logging` (RAML `LoggerChange`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LoggerChange {
    /// `off`, `error`, `warn`, `info`, `debug` or `trace`.
    pub level: String,
    /// A module path such as `scheduler` or `api::transport::handlers`, or `ROOT` for the default level.
    pub logger: String,
    /// How long the change lasts. Absent means until the next change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration_seconds: Option<u32>,
}

/// JSON response of `GET /metrics` (RAML `NewMetrics`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Metrics {
    /// The format version, from the metrics library that Marathon used.
    pub version: String,
    /// Counters by name.
    pub counters: BTreeMap<String, CounterValue>,
    /// Gauges by name.
    pub gauges: BTreeMap<String, GaugeValue>,
    /// Histograms by name.
    pub histograms: BTreeMap<String, HistogramValue>,
    /// Always empty.
    pub meters: BTreeMap<String, CounterValue>,
    /// Always empty. Durations are histograms, in seconds.
    pub timers: BTreeMap<String, CounterValue>,
}

/// A counter (RAML `Counter`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Counted")]
pub struct CounterValue {
    /// The counter's value.
    pub count: u64,
}

/// A gauge (RAML `Gauge`).
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Measured")]
pub struct GaugeValue {
    /// The gauge's value.
    pub value: Number,
}

/// A histogram (RAML `Histogram`).
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Distribution")]
pub struct HistogramValue {
    /// The number of observations.
    pub count: u64,
    /// Their mean.
    pub mean: Number,
}
