//! The leader's metrics.

use cluster::{Event, Outcome};
use prometheus::{Histogram, HistogramOpts, HistogramVec, IntCounter, IntGauge, Opts, Registry};

/// Histogram buckets in seconds, from a quick scale-down to a deployment that reaches its deadline.
const DEPLOYMENT_BUCKETS: [f64; 11] = [1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 60.0, 120.0, 300.0, 600.0, 3600.0];

/// Leader metrics.
pub(super) struct Metrics {
    deployments: HistogramVec,
    pub(super) plan: Histogram,
    launches: IntCounter,
    stops: IntCounter,
    lost: IntCounter,
    scalings: IntCounter,
    pub(super) breaker: IntGauge,
}

impl Metrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let buckets = prometheus::exponential_buckets(0.000_05, 4.0, 10).expect("constants in range");
        let options =
            HistogramOpts::new("ekiden_plan_seconds", "Time to compare desired and actual state and place instances.");
        let counter = |name: &str, help: &str| {
            let it = IntCounter::with_opts(Opts::new(name, help)).expect("the name is valid");
            registry.register(Box::new(it.clone())).expect("registered once");
            it
        };
        let deployments = HistogramOpts::new(
            "ekiden_deployment_seconds",
            "Duration of deployments that finished while this server was the leader, by result.",
        );
        let it = Self {
            deployments: HistogramVec::new(deployments.buckets(DEPLOYMENT_BUCKETS.to_vec()), &["result"])
                .expect("the name is valid"),
            plan: Histogram::with_opts(options.buckets(buckets)).expect("the name is valid"),
            launches: counter("ekiden_launches_total", "Instances placed while this server was the leader."),
            stops: counter("ekiden_stops_total", "Instances asked to stop while this server was the leader."),
            lost: counter("ekiden_nodes_lost_total", "Nodes marked lost while this server was the leader."),
            scalings: counter(
                "ekiden_autoscale_scalings_total",
                "Instance counts changed by the autoscaler while this server was the leader.",
            ),
            breaker: IntGauge::new(
                "ekiden_breaker_open",
                "1 while the node-loss circuit breaker is open: too many nodes are unresponsive to mark any as lost.",
            )
            .expect("the name is valid"),
        };
        registry.register(Box::new(it.plan.clone())).expect("registered once");
        registry.register(Box::new(it.deployments.clone())).expect("registered once");
        // Export zeros now, or Prometheus would not see the first observation as an increase.
        for result in ["succeeded", "superseded", "rolled-back", "cancelled", "failed"] {
            it.deployments.with_label_values(&[result]);
        }
        registry.register(Box::new(it.breaker.clone())).expect("registered once");
        it
    }

    pub(super) fn count(&self, event: &Event) {
        match event {
            Event::InstanceLaunched { .. } => self.launches.inc(),
            Event::AppAutoscaled { .. } => self.scalings.inc(),
            Event::InstanceStopping { .. } => self.stops.inc(),
            Event::NodeChanged { node } if node.is_lost() => self.lost.inc(),
            Event::DeploymentEnded { deployment } => {
                let result = deployment.outcome.as_ref().map_or("succeeded", result_label);
                let took_ms = deployment.ended_at.map_or(0, |it| it.since_ms(deployment.version));
                self.deployments.with_label_values(&[result]).observe(took_ms as f64 / 1000.0);
            }
            _ => {}
        }
    }
}

/// Returns the `result` label for an outcome.
const fn result_label(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Succeeded => "succeeded",
        Outcome::Superseded { .. } => "superseded",
        Outcome::RolledBack { .. } => "rolled-back",
        Outcome::Cancelled => "cancelled",
        Outcome::Failed { .. } => "failed",
    }
}
