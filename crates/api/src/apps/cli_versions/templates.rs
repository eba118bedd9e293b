//! Chooses the revision of a service's built-in template: the one that it has, until it restarts anyway.

use cluster::settings::SettingsTable as _;
use cluster::{AppSpec, FIRST_TEMPLATE, Settings, State};
use std::sync::LazyLock;
use wire::parse::{self, Warning};

/// The keys of `use` that the CLI with the first templates does not know, apart from `replicas` and `user`.
const LATER_KEYS: [&str; 4] = ["backup.continuous", "backup.verify", "backup.check", "onNodeLoss"];

/// One service for each of this release's templates.
static NEWEST: LazyLock<Vec<AppSpec>> = LazyLock::new(|| {
    let parse = |app: &appfile::App| {
        let definition = app.definition.to_json();
        let definition = definition.as_object()?;
        Some(parse::app(&parse::app_id(definition).ok()?, definition, &Settings::default()).ok()?.0)
    };
    appfile::built_in_services().iter().map(|app| parse(app).expect("the built-in templates are valid")).collect()
});

/// Replaces the built-in parts of a service. Returns a warning if they are not the newest.
pub(super) fn choose(state: &State, spec: &mut AppSpec, upgrades: bool) -> Option<Warning> {
    spec.template_revision()?;
    let newest = NEWEST.iter().find(|newest| is_same_kind(newest, spec))?;
    let upgraded = spec.with_template_of(newest);
    *spec = kept(state, spec).filter(|_| !upgrades).unwrap_or(upgraded);
    let message = format!(
        "keeps the template of an earlier release; to restart it with the newest, run `ekiden service upgrade {}` with a current CLI",
        spec.id
    );
    (spec.with_template_of(newest) != *spec).then(|| Warning {
        path: spec.id.to_string(),
        message,
        has_no_effect: false,
    })
}

/// Returns the definition of a service that does not get the newest template.
fn kept(state: &State, spec: &AppSpec) -> Option<AppSpec> {
    let is_first = |spec: &AppSpec| spec.template_revision() == Some(FIRST_TEMPLATE);
    let Some(app) = state.live_app(&spec.id) else {
        // Later templates need a database user in the image, which the first CLI cannot override. They also write
        // snapshots that the first cannot load.
        return (is_first(spec) && !spec.policy.settings.data_snapshot.is_set()).then(|| spec.clone());
    };
    let current = &app.current.spec;
    // The first template cannot recover to a point in time.
    let archives = |spec: &AppSpec| spec.policy.settings.backup_continuous.value() == Some(true);
    if is_first(current) && archives(spec) && !archives(current) {
        return None;
    }
    // Instances still run an earlier version if its successor's image could not be pulled.
    let running = state
        .instances_of(app)
        .filter(|instance| instance.is_desired())
        .filter_map(|instance| app.versions.get(&instance.run));
    let mut stored =
        [current].into_iter().chain(running.map(|version| &version.spec)).filter(|stored| is_same_kind(stored, spec));
    let unchanged =
        stored.find_map(|stored| Some(spec.with_template_of(stored)).filter(|kept| kept.keeps_containers(stored)));
    let needs_sort_order_check = spec.is_postgres() && !spec.keeps_image(current);
    unchanged.or_else(|| (is_first(spec) && is_first(current) && !needs_sort_order_check).then(|| spec.clone()))
}

fn is_same_kind(first: &AppSpec, second: &AppSpec) -> bool {
    first.service_type() == second.service_type() && first.is_replicated() == second.is_replicated()
}

/// Returns a key of the declaration of `full` that `reduced` lacks, and that the first CLI does not know.
pub(super) fn dropped_key(full: &AppSpec, reduced: &AppSpec) -> Option<&'static str> {
    if full.is_replicated() && !reduced.is_replicated() {
        return Some("replicas");
    }
    let has_own_user = full.template_user().zip(full.run.user.as_deref()).is_some_and(|(usual, own)| usual != own);
    if has_own_user && reduced.run.user.is_none() {
        return Some("user");
    }
    let has =
        |spec: &AppSpec, key: &str| spec.policy.settings.entries().any(|entry| entry.declaration.key == Some(key));
    LATER_KEYS.into_iter().find(|key| has(full, key) && !has(reduced, key))
}
