//! The autoscaler's gauges.

use cluster::autoscale::Decision;
use cluster::{AppId, State};
use prometheus::{IntGaugeVec, Opts};

/// Returns the gauges of all autoscaled apps. `decision` returns the latest decision about an app.
pub(crate) fn gauges(
    state: &State,
    decision: impl Fn(&AppId) -> Option<Decision>,
) -> prometheus::Result<[IntGaugeVec; 3]> {
    let help = "The bounds of an autoscaled app's instance count: min or max.";
    let bounds = IntGaugeVec::new(Opts::new("ekiden_autoscale_bound_instances", help), &["app", "bound"])?;
    let help = "Instances that an autoscaled app's load needs by each metric, before the bounds apply.";
    let needed = IntGaugeVec::new(Opts::new("ekiden_autoscale_needed_instances", help), &["app", "metric"])?;
    let help = "1 while samples of a metric are missing, which keeps an autoscaled app from scaling down.";
    let missing = IntGaugeVec::new(Opts::new("ekiden_autoscale_samples_missing", help), &["app", "metric"])?;
    for (app, settings) in state.autoscaled_apps().filter_map(|it| Some((&it.id, it.autoscale()?))) {
        bounds.with_label_values(&[app.as_str(), "min"]).set(settings.min.into());
        bounds.with_label_values(&[app.as_str(), "max"]).set(settings.max.into());
        for reading in decision(app).into_iter().filter(|it| it.from > 0).flat_map(|it| it.readings) {
            let labels = [app.as_str(), reading.metric.name()];
            needed.with_label_values(&labels).set(reading.needed().into());
            missing.with_label_values(&labels).set((!reading.is_complete()).into());
        }
    }
    Ok([bounds, needed, missing])
}
