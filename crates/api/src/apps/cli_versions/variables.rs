//! Keeps the parts of a service's URL, such as `DATABASE_HOST`, from changing with the CLI that deploys an app.
//!
//! Version 0.3.0 sends no parts, 0.4.0 sends all, and later versions also list those that yield to the image's variables.

use cluster::{AppSpec, ENV_DEFAULTS, RunSpec, State, VariableValue};
use std::collections::BTreeSet;

/// Keeps the parts that an app has, with their precedence, and adds new ones only if its instances are replaced anyway.
pub(super) fn reconcile(state: &State, spec: &mut AppSpec) {
    let Some(stored) = state.live_app(&spec.id).map(|app| &app.current.spec) else { return };
    let dependencies = spec.policy.dependencies.iter();
    let services = dependencies
        .filter(|path| state.live_app(&path.as_app()).is_some_and(|app| app.current.spec.backing_service().is_some()));
    let services: BTreeSet<&str> = services.filter_map(|path| path.segments().next_back()).collect();
    if services.is_empty() {
        return;
    }
    let (mut run, before) = (spec.run.clone(), &*stored.run);
    let (mut defaults, earlier_defaults) = (run.default_variables(), before.default_variables());
    let is_inferred = !run.env.contains_key(ENV_DEFAULTS) && run.runtime_env.is_marathon();
    let mut added = Vec::new();
    let urls = spec
        .run
        .env
        .keys()
        .filter(|name| before.env.contains_key(*name))
        .filter_map(|name| spec.run.parts_of_url(name));
    for (_, parts) in urls.filter(|(service, _)| services.contains(service)) {
        let has_all = |run: &RunSpec| parts.iter().all(|(name, _)| run.variable(name).is_some());
        let (sends_parts, had_parts) = (has_all(&spec.run), has_all(before));
        for (name, value) in &parts {
            let had_part = before.variable(name).as_ref() == Some(value);
            let is_carried = had_parts && had_part && run.variable(name).is_none();
            if is_carried {
                run.set_variable(name, Some(value.clone()));
            }
            let is_part = run.variable(name).as_ref() == Some(value);
            if !(defaults.contains(name) || is_inferred && is_part && (sends_parts || is_carried)) {
                continue;
            }
            if before.variable(name).is_none() {
                added.push(name.clone());
            }
            // It has overridden the image's variable, as all parts did in version 0.4.0, and the app may rely on that.
            if before.variable(name).is_some() && !earlier_defaults.contains(name) {
                defaults.remove(name);
            } else {
                defaults.insert(name.clone());
            }
        }
    }
    let with_list = |mut run: RunSpec, defaults: &BTreeSet<String>| {
        let list = if *defaults == earlier_defaults {
            before.variable(ENV_DEFAULTS)
        } else {
            Some(VariableValue::Text(defaults.iter().map(String::as_str).collect::<Vec<_>>().join(" ")))
                .filter(|_| !defaults.is_empty())
        };
        run.set_variable(ENV_DEFAULTS, list);
        AppSpec { run: run.into(), ..spec.clone() }
    };
    let complete = with_list(RunSpec::clone(&run), &defaults);
    for name in &added {
        run.set_variable(name, None);
        defaults.remove(name);
    }
    let reduced = with_list(RunSpec::clone(&run), &defaults);
    *spec = if reduced.keeps_containers(stored) { reduced } else { complete };
}
