//! Checks the data of a preview's copies against secrets, which the state machine cannot read, and warns of shared data.

use crate::context::Api;
use crate::transport::error::Error;
use cluster::copies::fixed_addresses::{self, has_data};
use cluster::copies::shared_data::{Preview, SharedData};
use cluster::state::format_version::PREVIEW_JOBS;
use cluster::{AppSpec, Command, PathId, Rejected, State};
use control::{Freshness, SubmitError};
use wire::parse::Warning;

/// Rejects a preview in which a secret has a fixed address of data that the preview has its own copy of.
pub(super) fn check_secrets(
    api: &Api,
    state: &State,
    base: &PathId,
    path: &PathId,
    copies: &[AppSpec],
) -> Result<(), Error> {
    let stored = state.apps_in(path).filter(|app| !app.removing && copies.iter().all(|copy| copy.id != app.id));
    let apps: Vec<&AppSpec> = copies.iter().chain(stored.map(|app| &app.current.spec)).collect();
    let original_of = |copy: &AppSpec| {
        let id = PathId::parse(&format!("{base}/{}", copy.id.as_str().strip_prefix(path.as_str())?)).ok()?;
        state.live_app(&id.as_app()).map(|app| &app.current.spec)
    };
    let copied = apps.iter().filter_map(|copy| original_of(copy)).filter(|original| has_data(original));
    let removed = state.environment(path).into_iter().flat_map(|environment| state.copied_data(environment));
    let originals: Vec<&AppSpec> = copied.chain(removed).collect();
    for app in apps.iter().filter(|_| !originals.is_empty()) {
        let own = original_of(app).map(|original| &original.id);
        let others: Vec<&AppSpec> = originals.iter().copied().filter(|original| Some(&original.id) != own).collect();
        let examine = |value: &str| fixed_addresses::find(state, app, &[value], &others);
        for secret in app.run.secrets.values().filter_map(|path| state.secret(path)) {
            let newest = secret.at(secret.newest()).map(|(_, value)| &value.sealed);
            if let Some(problem) = newest.and_then(|sealed| api.control.examine_secret(&secret.path, sealed, &examine))
            {
                let why = format!("cannot run '{}': its secret '{}' {problem}", app.id, secret.path);
                return Err(Rejected::InvalidEnvironment { path: path.clone(), why }.into());
            }
        }
    }
    Ok(())
}

/// Rejects a preview's new job or release command if a secret of the base gives it a database outside the preview.
pub(crate) async fn check_jobs(api: &Api, command: &Command) -> Result<(), SubmitError> {
    let apps = crate::route_auth::definitions(command);
    let put = if let Command::PutEnvironment { path, options, .. } = command { Some((path, options)) } else { None };
    let runs_job = |app: &&AppSpec| {
        let is_job = app.policy.is_job() && app.instances > 0 && !app.policy.settings.job_allows_base_migration();
        app.run.has_secrets() && (is_job || app.release_command().is_some())
    };
    let jobs: Vec<&AppSpec> = apps.iter().copied().filter(runs_job).collect();
    if jobs.is_empty() {
        return Ok(());
    }
    let state = api.control.view(Freshness::Linearizable).await?;
    for job in jobs.into_iter().filter(|_| state.format_version() >= PREVIEW_JOBS) {
        let stored = state.environment_of(&PathId::from(&job.id));
        let place = stored.and_then(|stored| Some((&stored.path, stored.base.as_ref()?)));
        let place = place.or_else(|| put.and_then(|(path, options)| Some((path, options.base.as_ref()?))));
        let allowed = put.and_then(|(_, options)| options.allows_base_migration);
        let is_allowed = allowed.unwrap_or_else(|| stored.is_some_and(|stored| stored.allows_base_migration));
        let Some((path, base)) = place.filter(|_| !is_allowed) else { continue };
        let changed: Vec<&AppSpec> = apps.iter().copied().filter(|app| path.contains(app.id.as_str())).collect();
        if let Some(problem) = secret_problem(api, &state, &Preview::with_changes(&state, base, path, &changed), job) {
            return Err(Rejected::ReleaseCommand { app: job.id.clone(), why: format!("it {problem}") }.into());
        }
    }
    Ok(())
}

/// Returns a warning if an environment's apps can reach apps of the base that store data.
pub(super) fn warning(state: &State, path: &PathId) -> Option<Warning> {
    let base = state.environment(path)?.base.as_ref().filter(|_| state.apps_in(path).any(|app| !app.removing))?;
    let preview = Preview::with_changes(state, base, path, &[]);
    let shared: Vec<&str> =
        preview.shared_apps().filter(|(_, has_data)| *has_data).map(|(id, _)| id.as_str()).collect();
    let message =
        format!("its apps can change the base's data in {}; `--data` or `--full` makes a copy", shared.join(", "));
    (!shared.is_empty()).then(|| Warning { path: path.to_string(), message, has_no_effect: false })
}

fn secret_problem(api: &Api, state: &State, preview: &Preview<'_>, job: &AppSpec) -> Option<String> {
    job.run.secrets.iter().filter(|(_, path)| preview.is_inherited(path)).find_map(|(name, path)| {
        let variable = job.run.secret_env.iter().find(|(_, secret)| *secret == name).map(|(variable, _)| variable);
        // A request that overrides a variable leaves its secret declared.
        let is_mounted = job.run.volumes.iter().any(|volume| matches!(volume, cluster::Volume::Secret(_)));
        let is_embedded = job.run.env.values().any(|value| value.contains(&format!("${{secret.{name}")));
        let variable = variable.or((is_mounted || is_embedded).then_some(name))?;
        let examine = |value: &str| {
            let shared = preview
                .store_at(value)
                .or_else(|| preview.leads_outside(variable, value).then(|| SharedData::Variable(variable.clone())));
            shared.as_ref().map(SharedData::explain)
        };
        let secret = state.secret(path)?;
        api.control.examine_secret(path, &secret.at(secret.newest())?.1.sealed, &examine)
    })
}
