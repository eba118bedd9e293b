//! Finds isolated apps whose published ports bypass their isolation.

use super::Input;
use crate::{Findings, Fix, Kind, Problem};
use model::{PathId, Volume};
use std::collections::BTreeMap;

pub(super) fn check(Input { state, .. }: Input<'_>, found: &mut Findings) {
    let groups = state.run_policies().filter(|(_, policy)| policy.isolated).map(|(path, _)| path);
    // A later zone replaces an earlier one, so the innermost group or the environment counts.
    let mut zones = BTreeMap::new();
    for zone in groups.chain(state.environments().map(|environment| &environment.path)) {
        zones
            .extend(state.app(&zone.as_app()).into_iter().chain(state.apps_in(zone)).map(|app| (&app.id, (app, zone))));
    }
    for (id, (app, zone)) in zones {
        let run = &app.current.spec.run;
        let has_data = run.volumes.iter().any(|volume| matches!(volume, Volume::Persistent(_) | Volume::External(_)));
        // A preview's web app is meant to be visited.
        let is_private = has_data || state.environment_of(&PathId::from(id)).is_none();
        if is_private && !app.removing && run.host_ports().next().is_some() {
            let message = format!("{id} is isolated in {zone}, but its host port is open to whatever reaches the node");
            let fix = Fix::manual("set `host: false` on its ports; other apps reach it by name");
            found.add(Problem::new(Kind::IsolationBypassed, id, message).fix(fix));
        }
    }
}
