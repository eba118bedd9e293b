//! Injected bugs in applying directories and in builds.

use crate::sim::directories::ENVIRONMENTS;
use cluster::{Applied, Command, Entry, Rejected, State};

/// Applies a directory as if it could change every environment.
pub(super) fn ignore_environments(state: &mut State, mut entry: Entry) -> Result<Applied, Rejected> {
    if let Command::Apply { request } = &mut entry.command {
        request.override_environments = ENVIRONMENTS.map(str::to_owned).into();
    }
    state.apply(entry)
}

/// Removes a pruned app in place of the first plan that follows the apply.
pub(super) fn prune_first(state: &mut State, mut entry: Entry) -> Result<Applied, Rejected> {
    let waiting = state.apps().find(|app| state.awaits_removal(app));
    if let (Command::Execute { .. }, Some(app)) = (&entry.command, waiting) {
        entry.command = Command::RemoveApp { app: app.id.clone(), force: true };
    }
    state.apply(entry)
}

/// Deploys apps as if they had no build source.
pub(super) fn ignore_build_sources(state: &mut State, mut entry: Entry) -> Result<Applied, Rejected> {
    if let Command::Deploy { request } = &mut entry.command {
        for (spec, _) in &mut request.apps {
            spec.policy.settings.build_source.clear();
        }
    }
    state.apply(entry)
}
