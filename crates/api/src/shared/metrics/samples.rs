//! Placeholder samples for the metrics reference. Prometheus omits a labelled metric until it has a sample.

use super::{certificates, flow, instances, nodes, render};
use background::replication::Monitors;
use background::volume_usage::VolumeUsages;
use cluster::State;
use prometheus::core::{Collector, MetricVec, MetricVecBuilder};
use prometheus::proto::MetricFamily;

/// Renders the instance, release, node, certificate and cost metrics in the Prometheus text format, each with a sample.
pub fn state_gauges() -> prometheus::Result<String> {
    let state = State::new();
    let mut families = sample(&instances(&state)?);
    for gauge in flow(&state)?.iter().chain(&nodes(&state, None)?).chain(&certificates::gauges(&state, state.time())?) {
        families.extend(sample(gauge));
    }
    let (allocation, root) = (cluster::cost::Allocation::default(), cluster::PathId::root());
    for gauge in super::cost::gauges(&state, &allocation, &root, state.time())? {
        families.extend(sample(&gauge));
    }
    for gauge in super::backups::gauges(&[])? {
        families.extend(sample(&gauge));
    }
    for gauge in super::volumes::gauges(&state, &VolumeUsages::default())? {
        families.extend(sample(&gauge));
    }
    for gauge in super::replicas::gauges(&state, &Monitors::default())? {
        families.extend(sample(&gauge));
    }
    for gauge in super::autoscale::gauges(&state, |_| None)? {
        families.extend(sample(&gauge));
    }
    families.extend(sample(&super::problem_list::gauge(&wire::v3::ProblemList::default())?));
    Ok(render(&families))
}

fn sample<T: MetricVecBuilder>(metric: &MetricVec<T>) -> Vec<MetricFamily> {
    metric.with_label_values(&vec!["sample"; metric.desc()[0].variable_labels.len()]);
    metric.collect()
}
