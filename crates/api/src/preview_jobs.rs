//! Checks a preview's jobs against the values of inherited secrets, which the state machine cannot read.

use crate::scoped::Scoped;
use cluster::copies::shared_data::{Preview, SharedData};
use cluster::state::format_version::PREVIEW_JOBS;
use cluster::{AppSpec, Command, PathId, Rejected, State};
use control::{Freshness, SubmitError};

/// Rejects a preview's new job or release command if a secret of the base gives it a database outside the preview.
pub(crate) async fn check_command(control: &Scoped, command: &Command) -> Result<(), SubmitError> {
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
    let state = control.view(Freshness::Linearizable).await?;
    for job in jobs.into_iter().filter(|_| state.supports(PREVIEW_JOBS)) {
        let stored = state.environment_of(&PathId::from(&job.id));
        let place = stored.and_then(|stored| Some((&stored.path, stored.base.as_ref()?)));
        let place = place.or_else(|| put.and_then(|(path, options)| Some((path, options.base.as_ref()?))));
        let allowed = put.and_then(|(_, options)| options.allows_base_migration);
        let is_allowed = allowed.unwrap_or_else(|| stored.is_some_and(|stored| stored.allows_base_migration));
        let Some((path, base)) = place.filter(|_| !is_allowed) else { continue };
        let changed: Vec<&AppSpec> = apps.iter().copied().filter(|app| path.contains(app.id.as_str())).collect();
        if let Some(problem) =
            secret_problem(control, &state, &Preview::with_changes(&state, base, path, &changed), job)
        {
            return Err(Rejected::ReleaseCommand { app: job.id.clone(), why: format!("it {problem}") }.into());
        }
    }
    Ok(())
}

fn secret_problem(control: &Scoped, state: &State, preview: &Preview<'_>, job: &AppSpec) -> Option<String> {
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
        control.examine_secret(path, &secret.at(secret.newest())?.1.sealed, &examine)
    })
}
