//! Prometheus metrics for the API and the cluster state.

pub(crate) mod autoscale;
pub(crate) mod backups;
mod certificates;
pub(crate) mod cost;
pub(crate) mod problem_list;
pub(crate) mod replicas;
#[cfg(feature = "testing")]
pub mod samples;
pub(crate) mod volumes;

use cluster::scheduling::status;
use cluster::{ClusterTime, Condition, Goal, Health, NodeCondition, State, Timestamp};
use control::OpenBreaker;
use http::{Method, StatusCode};
use prometheus::core::Collector;
use prometheus::proto::{LabelPair, MetricFamily, MetricType};
use prometheus::{
    GaugeVec, HistogramOpts, HistogramVec, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry, TextEncoder,
};
use std::collections::BTreeMap;
use std::time::Duration;
use wire::v2;

/// Latency buckets in seconds, from an in-memory read to a write on a slow disk.
const LATENCY_BOUNDS: &[f64] = &[0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// The API's metrics, and the registry that `/metrics` exports.
#[derive(Clone, Debug)]
pub struct HttpMetrics {
    registry: Registry,
    latency: HistogramVec,
    in_flight: IntGauge,
    event_subscribers: IntGauge,
    connections: IntGauge,
}

impl HttpMetrics {
    /// Registers the API's metrics.
    ///
    /// # Errors
    ///
    /// Fails if they are already registered.
    pub fn register(registry: &Registry) -> Result<Self, prometheus::Error> {
        let latency = HistogramOpts::new("ekiden_http_request_duration_seconds", "API request latency.")
            .buckets(LATENCY_BOUNDS.to_vec());
        let metrics = Self {
            registry: registry.clone(),
            latency: HistogramVec::new(latency, &["route", "method", "status"])?,
            in_flight: IntGauge::new("ekiden_http_requests_in_flight", "API requests in progress.")?,
            event_subscribers: IntGauge::new("ekiden_http_event_readers", "Event stream subscribers.")?,
            connections: IntGauge::new("ekiden_http_connections", "Open connections to the API.")?,
        };
        registry.register(Box::new(metrics.latency.clone()))?;
        for gauge in [&metrics.in_flight, &metrics.event_subscribers, &metrics.connections] {
            registry.register(Box::new(gauge.clone()))?;
        }
        Ok(metrics)
    }

    /// Collects all metrics from the registry.
    pub(crate) fn gather(&self) -> Vec<MetricFamily> {
        self.registry.gather()
    }

    /// Counts a request until the returned value is dropped.
    pub(crate) fn track_request(&self) -> GaugeGuard {
        GaugeGuard::new(&self.in_flight)
    }

    /// Counts an event subscriber until the returned value is dropped.
    pub(crate) fn track_subscriber(&self) -> GaugeGuard {
        GaugeGuard::new(&self.event_subscribers)
    }

    /// Counts a connection until the returned value is dropped.
    pub(crate) fn track_connection(&self) -> GaugeGuard {
        GaugeGuard::new(&self.connections)
    }

    /// Records a request's latency.
    pub(crate) fn observe(&self, route: &str, method: &Method, status: StatusCode, took: Duration) {
        let class = ["1xx", "2xx", "3xx", "4xx", "5xx"].get(usize::from(status.as_u16() / 100).wrapping_sub(1));
        // Clients can invent methods, so limit the label's cardinality.
        let method = match method.as_str() {
            known @ ("GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE") => known,
            _ => "other",
        };
        self.latency.with_label_values(&[route, method, class.unwrap_or(&"other")]).observe(took.as_secs_f64());
    }
}

/// Increments a gauge and decrements it on drop.
#[derive(Debug)]
pub(crate) struct GaugeGuard(IntGauge);

impl GaugeGuard {
    fn new(gauge: &IntGauge) -> Self {
        gauge.inc();
        Self(gauge.clone())
    }
}

impl Drop for GaugeGuard {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// Computes the cluster state gauges as of `now`.
pub(crate) fn state_metrics(state: &State, held: Option<&OpenBreaker>, now: ClusterTime) -> Vec<MetricFamily> {
    let families = [
        apps(state, now),
        totals(state).map(|it| it.collect()),
        instances(state).map(|it| it.collect()),
        flow(state).map(|it| it.into_iter().flat_map(|it| it.collect()).collect()),
        certificates::gauges(state, state.clock(now)).map(|it| it.into_iter().flat_map(|it| it.collect()).collect()),
        nodes(state, held).map(|it| it.into_iter().flat_map(|it| it.collect()).collect()),
    ];
    families.into_iter().filter_map(|it: Result<Vec<_>, _>| it.ok()).flatten().collect()
}

/// Gauges with one value each.
struct Totals(Vec<IntGauge>);

impl Totals {
    fn collect(&self) -> Vec<MetricFamily> {
        self.0.iter().flat_map(Collector::collect).collect()
    }
}

fn totals(state: &State) -> prometheus::Result<Totals> {
    let active = state.deployments().filter(|it| it.is_active()).count();
    let apps = state.apps().filter(|it| !it.removing).count();
    let wanted: u64 =
        state.apps().filter(|it| !it.removing && !it.is_asleep()).map(|it| u64::from(it.instance_count())).sum();
    let gauges = [
        ("ekiden_apps", "Apps.", apps as i64),
        ("ekiden_instances_wanted", "Total desired instances of all apps.", wanted as i64),
        ("ekiden_deployments_active", "Deployments in progress.", active as i64),
    ];
    let gauges = gauges.into_iter().map(|(name, help, value)| {
        let gauge = IntGauge::new(name, help)?;
        gauge.set(value);
        Ok(gauge)
    });
    gauges.collect::<prometheus::Result<_>>().map(Totals)
}

/// Per-app metrics. The app name is the only unbounded label, so each app has few series.
fn apps(state: &State, now: ClusterTime) -> prometheus::Result<Vec<MetricFamily>> {
    let help = "Instances of an app by state: wanted (desired), running, serving, or missing (not yet placed).";
    let instances = IntGaugeVec::new(Opts::new("ekiden_app_instances", help), &["app", "state"])?;
    let help = "1 for the app's current status. Other statuses are absent.";
    let statuses = IntGaugeVec::new(Opts::new("ekiden_app_status", help), &["app", "status"])?;
    let help = "Instances that failed and were replaced since the app's definition last changed.";
    let restarts = IntCounterVec::new(Opts::new("ekiden_app_restarts_total", help), &["app"])?;
    for app in state.apps() {
        let (name, wanted, tally) = (app.id.as_str(), app.desired_count(), state.tally(app));
        for (word, n) in [
            ("wanted", wanted),
            ("running", tally.new.running + tally.old.running),
            ("serving", tally.new.serving + tally.old.serving),
            ("missing", wanted.saturating_sub(tally.new.len() + tally.old.len())),
        ] {
            instances.with_label_values(&[name, word]).set(n.into());
        }
        let status = status::of(state, app, now);
        statuses.with_label_values(&[name, status.word.name()]).set(1);
        restarts.with_label_values(&[name]).inc_by(status.restarts.into());
    }
    Ok([instances.collect(), statuses.collect(), restarts.collect()].concat())
}

fn instances(state: &State) -> prometheus::Result<IntGaugeVec> {
    let opts = Opts::new("ekiden_instances", "Instances by condition and health, until their containers are removed.");
    let gauge = IntGaugeVec::new(opts, &["condition", "health"])?;
    for it in state.instances() {
        let condition = match (&it.condition, it.goal) {
            (Condition::Ended(_), _) => "ended",
            _ if state.is_unreachable(it) => "unreachable",
            (_, Goal::Stop(_)) => "stopping",
            (Condition::Staging, _) => "staging",
            (Condition::Running, _) => "running",
        };
        let health = match it.health {
            Health::Unknown => "unknown",
            Health::Healthy => "healthy",
            Health::Unhealthy | Health::Failed => "unhealthy",
        };
        gauge.with_label_values(&[condition, health]).inc();
    }
    Ok(gauge)
}

/// Release lead time and deployment outcomes over the retained history.
fn flow(state: &State) -> prometheus::Result<Vec<GaugeVec>> {
    let gauge = |name: &str, help: &str, labels: &[&str]| GaugeVec::new(Opts::new(name, help), labels);
    let help = "Time from a commit until its release reached an environment, over the retained releases.";
    let took = gauge("ekiden_release_seconds", help, &["to", "quantile"])?;
    let deployments = gauge("ekiden_flow_deployments", "Retained deployments by result.", &["result"])?;
    let flow = cluster::release_stats::compute(state, Timestamp(0), None);
    let mut all: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for it in &flow.rollouts {
        all.entry(&it.to).or_default().push(it.total_ms());
    }
    for (to, mut totals) in all {
        totals.sort_unstable();
        for (name, of_ten) in [("0.5", 5), ("0.9", 9)] {
            let at = (totals.len() * of_ten).div_ceil(10).saturating_sub(1);
            took.with_label_values(&[to, name]).set(totals[at] as f64 / 1000.0);
        }
    }
    deployments.with_label_values(&["failed"]).set(flow.failed.into());
    deployments.with_label_values(&["succeeded"]).set(f64::from(flow.deployments.saturating_sub(flow.failed)));
    Ok(vec![took, deployments])
}

fn nodes(state: &State, held: Option<&OpenBreaker>) -> prometheus::Result<Vec<GaugeVec>> {
    let gauge = |name: &str, help: &str, labels: &[&str]| GaugeVec::new(Opts::new(name, help), labels);
    let status = gauge("ekiden_node_status", "1 for the node's current status.", &["node", "status"])?;
    let help = "1 while the node has this condition.";
    let condition = gauge("ekiden_node_condition", help, &["node", "condition"])?;
    let cpu = gauge("ekiden_node_cpu_cores", "CPU cores of a node.", &["node", "kind"])?;
    let memory = gauge("ekiden_node_memory_bytes", "Memory of a node.", &["node", "kind"])?;
    let disk = gauge("ekiden_node_disk_bytes", "Disk space of a node.", &["node", "kind"])?;
    let ports = gauge("ekiden_node_ports", "Host ports of a node.", &["node", "kind"])?;
    let help = "Recent instance start failures on a node. Decays with a half-life of ten minutes.";
    let failures = gauge("ekiden_node_start_failures", help, &["node", "cause"])?;
    for node in state.nodes() {
        let name = node.id().as_str();
        let is = match node.degraded() {
            _ if node.is_lost() => "lost",
            _ if held.is_some_and(|it| it.unresponsive.contains(node.id())) => "silent",
            _ if node.drains() => "draining",
            _ if node.cordon.is_some() => "cordoned",
            Some(_) => "degraded",
            None => "ready",
        };
        for (cause, it) in node.trouble.iter().flat_map(|it| &it.failures) {
            failures.with_label_values(&[name, cause.name()]).set(f64::from(it.decayed(state.moment())));
        }
        for word in ["ready", "cordoned", "draining", "degraded", "silent", "lost"] {
            status.with_label_values(&[name, word]).set(f64::from(u8::from(word == is)));
        }
        let wrong = node.problems();
        for kind in NodeCondition::ALL {
            let has = wrong.iter().any(|(it, _)| *it == kind);
            condition.with_label_values(&[name, kind.name()]).set(f64::from(u8::from(has)));
        }
        let range = node.description.ports;
        let capacity = &node.description.capacity;
        for (kind, amount, n_ports) in [
            ("capacity", capacity, usize::from(range.last.saturating_sub(range.first)) + 1),
            ("used", &node.used, node.ports.len()),
        ] {
            cpu.with_label_values(&[name, kind]).set(amount.cpu_milli as f64 / 1000.0);
            memory.with_label_values(&[name, kind]).set(amount.memory_bytes as f64);
            disk.with_label_values(&[name, kind]).set(amount.disk_bytes as f64);
            ports.with_label_values(&[name, kind]).set(n_ports as f64);
        }
    }
    Ok(vec![status, condition, cpu, memory, disk, ports, failures])
}

/// Renders the Prometheus text format. Logs and omits metrics that cannot be encoded.
pub(crate) fn render(families: &[MetricFamily]) -> String {
    let mut text = String::new();
    for family in families {
        if family.get_metric().is_empty() {
            continue;
        }
        if let Err(error) = TextEncoder::new().encode_utf8(std::slice::from_ref(family), &mut text) {
            tracing::warn!(%error, name = family.name(), "cannot encode metric");
        }
    }
    text
}

/// Renders Marathon's format: counters, gauges and histograms by dotted name. Omits per-app metrics, because consumers
/// of this format retain every name.
pub(crate) fn to_json(families: &[MetricFamily]) -> v2::Metrics {
    let mut metrics = v2::Metrics { version: "5.0.0".to_owned(), ..v2::Metrics::default() };
    let is_of_apps = |it: &MetricFamily| {
        it.get_metric().iter().any(|it| it.get_label().iter().any(|label| matches!(label.name(), "app" | "subject")))
    };
    for family in families.iter().filter(|it| !is_of_apps(it)) {
        for metric in family.get_metric() {
            let name = dotted(family.name(), metric.get_label().iter().map(LabelPair::value));
            match family.get_field_type() {
                MetricType::COUNTER => {
                    let count = metric.get_counter().get_value() as u64;
                    metrics.counters.insert(name, v2::CounterValue { count });
                }
                MetricType::HISTOGRAM => {
                    let (count, sum) =
                        (metric.get_histogram().get_sample_count(), metric.get_histogram().get_sample_sum());
                    let mean = v2::Number(if count == 0 { 0.0 } else { sum / count as f64 });
                    metrics.histograms.insert(name, v2::HistogramValue { count, mean });
                }
                _ => {
                    let value = v2::Number(metric.get_gauge().get_value());
                    metrics.gauges.insert(name, v2::GaugeValue { value });
                }
            }
        }
    }
    metrics
}

/// Joins a metric's name and label values with dots: `ekiden.instances.running.healthy`.
fn dotted<'a>(name: &str, values: impl Iterator<Item = &'a str>) -> String {
    let mut dotted = name.replace('_', ".");
    for value in values {
        dotted.push('.');
        dotted.push_str(&sanitize_label(value));
    }
    dotted
}

/// Removes separators and other characters that metric stores reject from a label value.
fn sanitize_label(value: &str) -> String {
    let value = value.replace('*', "all");
    let plain = |it: char| it.is_ascii_alphanumeric() || it == '_';
    let words: Vec<&str> = value.split(|it| !plain(it)).filter(|it| !it.is_empty()).collect();
    if words.is_empty() { "root".to_owned() } else { words.join("-") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::router::routes::ROUTES;
    use std::collections::BTreeSet;

    #[test]
    fn dotted_names_are_sanitized_and_unique() {
        for (values, expect) in [
            (&[][..], "ekiden.node.ports"),
            (&["used", "n1.example.com"][..], "ekiden.node.ports.used.n1-example-com"),
            (&["GET", "/v2/apps/{id}", "2xx"][..], "ekiden.node.ports.GET.v2-apps-id.2xx"),
            (&["GET", "/"][..], "ekiden.node.ports.GET.root"),
        ] {
            assert_eq!(dotted("ekiden_node_ports", values.iter().copied()), expect);
        }
        let routes: BTreeSet<&str> = ROUTES.iter().map(|it| it.path).collect();
        let parts: BTreeSet<String> = routes.iter().map(|it| sanitize_label(it)).collect();
        assert_eq!(parts.len(), routes.len(), "two routes have the same name: {parts:?}");
    }
}
