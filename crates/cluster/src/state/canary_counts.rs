//! The number of instances that each version needs while a canary runs.

use super::State;
use model::{App, Canary};

/// Returns the canary that decides an app's counts. While its deployment is paused, it does not.
pub(crate) fn of<'a>(state: &'a State, app: &App) -> Option<&'a Canary> {
    state.running_canary(app).filter(|_| app.is_rolling_out())
}

/// Returns the number of new instances that the current step needs.
pub(crate) fn desired_new_count(app: &App, canary: &Canary) -> u32 {
    canary.step_instances(app.desired_count())
}

/// Returns the full size of the old version. A count in the new definition applies only to the new version.
pub(crate) fn desired_old_count(app: &App, canary: &Canary) -> u32 {
    let baseline = app.versions.get(&canary.baseline).filter(|_| !canary.is_scaled && app.autoscale().is_none());
    baseline.map_or_else(|| app.desired_count(), |it| app.instance_count_of(it).max(1))
}
