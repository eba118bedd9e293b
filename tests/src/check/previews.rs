//! Previews: without permission, none starts a job on its base's database, and none has a route that is more open.

use super::{Check, SimEvent};
use crate::sim::stack::RESTRICTED;
use cluster::gateway::Route;
use cluster::{AppId, Event};

/// Watches [`RESTRICTED`], all of whose jobs connect to `db`.
#[derive(Default)]
pub(super) struct Previews {
    /// Whether that name has ever led elsewhere than to the base's database, so that a job may have been accepted.
    was_separate: bool,
}

impl Check for Previews {
    fn name(&self) -> &'static str {
        "previews"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let state = &taken.after;
        if state.environments().all(|environment| environment.path.as_str() != RESTRICTED) {
            return Ok(());
        }
        let app = |group: &str, name: &str| state.live_app(&AppId::parse(&format!("{group}/{name}")).ok()?);
        self.was_separate |= app(RESTRICTED, "db").is_some() || app("/shop", "db").is_none();
        for event in taken.result.iter().flat_map(|applied| &applied.events) {
            if let Event::InstanceLaunched { instance } = event
                && instance.app.as_str().starts_with(RESTRICTED)
                && state.app(&instance.app).is_some_and(|app| app.is_job())
                && !self.was_separate
            {
                return Err(format!("the job {} runs on the base's database", instance.app));
            }
        }
        let routes = |group| app(group, "wiki").map(|wiki| state.routes_of(wiki)).unwrap_or_default();
        if routes("/shop").iter().any(Route::is_guarded) && !routes(RESTRICTED).iter().all(Route::is_guarded) {
            return Err(format!("{RESTRICTED}/wiki is open, but its original is guarded"));
        }
        Ok(())
    }
}
