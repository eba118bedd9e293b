//! Makes an app file mean the same whichever release of the CLI has expanded it.
//!
//! This happens before a change enters the log, so it also applies while an upgrade is in progress. The change expects
//! the versions that it was compared with.

mod promotions;
mod templates;
mod variables;

pub(crate) use promotions::complete_promotion;

use crate::apps::updates::UpdateRequest;
use cluster::{AppSpec, FIRST_TEMPLATE, State};
use std::collections::BTreeSet;
use wire::parse::{Problems, Warning};

/// Adjusts the definitions that `requests` have been resolved to. With `upgrades`, services get the newest template
/// even if that restarts them.
pub(crate) fn reconcile(
    state: &State,
    requests: &[UpdateRequest],
    specs: Vec<&mut AppSpec>,
    upgrades: bool,
) -> Result<Vec<Warning>, Problems> {
    let mut problems = Problems::default();
    let of_first_cli = specs
        .iter()
        .zip(requests)
        .filter(|(spec, request)| request.is_complete() && spec.command_revision() == Some(FIRST_TEMPLATE));
    let of_first_cli: BTreeSet<_> = of_first_cli.map(|(spec, _)| spec.id.clone()).collect();
    let mut warnings = Vec::new();
    for (spec, request) in specs.into_iter().zip(requests) {
        let stored = state.live_app(&spec.id).map(|app| &app.current.spec);
        if spec.backing_service().is_some() {
            if let Some(key) = stored
                .filter(|_| of_first_cli.contains(&spec.id))
                .and_then(|stored| templates::dropped_key(stored, spec))
            {
                problems.invalid("/", unknown_key(spec, key));
            }
            warnings.extend(templates::choose(state, spec, upgrades));
        } else if request.is_complete() {
            variables::reconcile(state, spec);
            // That CLI does not label build sources.
            if let Some(stored) = stored.filter(|stored| !of_first_cli.is_empty() && stored.run.image == spec.run.image)
                && spec.build_source().is_none()
            {
                spec.policy.settings.build_source.clone_from(&stored.policy.settings.build_source);
            }
        }
    }
    Ok(problems.into_result(warnings)?.0)
}

fn unknown_key(service: &AppSpec, key: &str) -> String {
    format!("the service {} has `{key}`, which this CLI does not support and would remove; upgrade the CLI", service.id)
}
