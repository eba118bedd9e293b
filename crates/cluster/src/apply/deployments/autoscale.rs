//! Stores the instance count of autoscaled apps.

use crate::apply::Applier;
use crate::apply::targets::Target;
use crate::command::Rejected;
use crate::event::Event;
use crate::state::format_version::AUTOSCALING;
use model::autoscale::{Autoscaled, Reading, SCALINGS_KEPT, Scaled};
use model::{App, AppId, AppSpec, AppVersion, Version};
use std::sync::Arc;

/// What a target means for an autoscaled app.
#[derive(Clone, Copy, Debug)]
pub(super) struct AutoscaledTarget {
    /// The instances to store in the definition: the minimum, or 0 for a stopped app.
    pub(super) defined: u32,
    /// The count to store beside it.
    pub(super) count: u32,
    /// Whether a user asks for another count than the current one.
    pub(super) is_rescaled: bool,
}

impl AutoscaledTarget {
    /// Returns the version that records a user's scaling, which leaves the definition as it is.
    pub(super) fn rescaled_version(self, app: &App, version: Version) -> Option<AppVersion> {
        self.is_rescaled.then(|| AppVersion { version, scaled: version, ..AppVersion::clone(&app.current) })
    }

    pub(super) fn store(self, stored: &mut Option<Arc<Autoscaled>>) {
        Arc::make_mut(stored.get_or_insert_default()).count = self.count;
    }
}

impl Applier<'_> {
    /// Applies the autoscaler's decision, unless the app has changed since in a way that makes it wrong.
    pub(crate) fn autoscale(&mut self, id: &AppId, from: u32, to: u32, readings: Vec<Reading>) -> Result<(), Rejected> {
        let app = self.state.live_app(id).ok_or_else(|| Rejected::NoApp { app: id.clone() })?;
        let is_allowed = from > 0
            && from != to
            && app.desired_count() == from
            && app.autoscale().is_some_and(|it| it.clamp(to) == to)
            && !app.is_paused()
            && (to > from || app.deployment.is_none() || (to > 0 && self.state.running_canary(app).is_some()));
        if !is_allowed {
            return Err(Rejected::NoChange);
        }
        let scaled = Arc::new(Scaled { at: self.time(), from, to, readings });
        self.change_app(id, |app| {
            let stored = Arc::make_mut(app.autoscaled.get_or_insert_default());
            stored.count = to;
            stored.history.push(Arc::clone(&scaled));
            stored.history.drain(..stored.history.len().saturating_sub(SCALINGS_KEPT));
        });
        self.event(Event::AppAutoscaled { app: id.clone(), scaled });
        Ok(())
    }

    /// Returns what a target means for the count, if the app is autoscaled afterwards.
    ///
    /// Only scaling sets the count, or a definition with more than its minimum, such as that of adopted containers.
    /// Parsed and stored definitions have the minimum, so deploys and rollbacks keep the count.
    pub(super) fn autoscaled_target(&self, target: &Target) -> Option<AutoscaledTarget> {
        let app = self.state.live_app(target.app());
        let (spec, instances): (&AppSpec, u32) = match target {
            Target::Spec(spec, _) => (spec, spec.instances),
            Target::Scaled(_, instances) => (&app?.current.spec, *instances),
            Target::Restart(_) | Target::Removed(_) => return None,
        };
        let settings = spec.autoscale().filter(|_| self.state.supports(AUTOSCALING))?;
        let now = app.map_or(0, |it| running_count(it));
        let is_requested = instances > settings.min || instances > 0 && matches!(target, Target::Scaled(..));
        let count = if is_requested { settings.clamp(instances) } else { now };
        Some(AutoscaledTarget {
            defined: if instances == 0 { 0 } else { settings.min },
            count,
            is_rescaled: is_requested && count != now,
        })
    }
}

/// Returns the count of the version that runs now, ignoring a pause.
fn running_count(app: &App) -> u32 {
    app.instance_count_of(app.target_version().unwrap_or(&app.current))
}
