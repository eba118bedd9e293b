//! Checks that an app can be autoscaled.

use super::{Problems, limits};
use model::AppSpec;
use model::autoscale::Autoscale;

/// Checks that an autoscaled app may have several instances, and sets its `instances` to the minimum unless it is stopped. A definition
/// that a client has read with the current count therefore equals the stored one.
pub(super) fn read(problems: &mut Problems, spec: &mut AppSpec) {
    let mut invalid = |why: &str| super::settings::invalid(problems, &model::AppSettings::DECLARED.autoscale_max, why);
    let Some(settings) = spec.autoscale() else { return };
    let refusal = if spec.run.pod.is_some() {
        Some("a pod cannot be autoscaled")
    } else if spec.policy.is_job() {
        Some("a job cannot be autoscaled: it runs one instance at a time")
    } else if spec.is_resident() {
        Some("an app with a persistent volume cannot be autoscaled: each new instance would start with an empty volume")
    } else if limits::instances_max(spec) == 1 {
        Some("an app that is limited to one instance, by an external volume or a label, cannot be autoscaled")
    } else {
        None
    };
    if let Some(why) = refusal {
        return invalid(why);
    }
    if spec.instances > 0 {
        spec.instances = settings.min;
    }
}

/// Rejects scaling an autoscaled app beyond its bounds. A stopped app starts with its minimum if asked for less.
pub(super) fn check_scaled(problems: &mut Problems, spec: &AppSpec, is_stopped: bool) {
    if let Some(Autoscale { min, max, .. }) = spec.autoscale()
        && spec.instances > 0
        && (spec.instances > max || spec.instances < min && !is_stopped)
    {
        let why = format!(
            "must be from {min} to {max}, or 0 to stop the app, because it is autoscaled; for another count, change \
             `autoscale.min` or `autoscale.max`"
        );
        problems.invalid("/instances", why);
    }
}
