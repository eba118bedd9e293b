//! `POST /v3/plan`: a dry run of `POST /v3/deploy`.

use super::deploy::ParsedDeploy;
use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::problem;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use cluster::dry_run::prediction::predict;
use cluster::{AppId, Command, DeployCommand, Principal, Rejected, State};
use std::collections::BTreeSet;
use wire::parse::Warning;
use wire::v3;

/// `POST /v3/plan?strict=`: changes nothing. Can be slow for a large change.
pub(crate) async fn plan(api: &Api, request: &Request) -> Result<Response, Error> {
    let wanted = ParsedDeploy::read(&request.object()?)?;
    let state = api.state().await?;
    let (command, mut warnings) = wanted.resolve(api, request, &state).await?;
    warnings.extend(request.unpinned.take_warnings());
    request.check_strict(&warnings)?;
    let plan =
        dry_run(api, request, &state, &command, &warnings, |command| Command::Deploy { request: Box::new(command) })?;
    ok(&v3::Plan { token: super::deploy::plan_id(&command), ..plan })
}

/// Returns the plan of a deploy, without its token. `command` wraps the deploy in the command that would be submitted.
pub(super) fn dry_run(
    api: &Api,
    request: &Request,
    state: &State,
    command: &DeployCommand,
    warnings: &[Warning],
    to_command: impl Fn(DeployCommand) -> Command,
) -> Result<v3::Plan, Error> {
    let asked: Vec<String> = command.apps.iter().map(|(spec, _)| spec.id.to_string()).collect();
    let has_provider = api.config.login.is_some();
    crate::route_auth::check(&api.control, has_provider, state, &to_command(command.clone()))?;
    let now = api.control.moment();
    let ask = |principal, command| predict(state, principal, to_command(command), now);
    let (seen, refused) = match ask(request.principal(), command.clone()) {
        // A dry run interferes with nothing, so plan as if unblocked and report the rejection.
        Err(why @ (Rejected::Locked { .. } | Rejected::LockConflict(_) | Rejected::TooManyDeployments { .. })) => (
            ask(Principal::Leader, DeployCommand { force: true, ..command.clone() })?,
            Some(problem::problem(&why.into())),
        ),
        seen => (seen?, None),
    };
    let plan = v3::Plan { cost: render::plan_cost(state, &seen), ..render::dry_run_plan(&seen) };
    let changed: BTreeSet<&String> = plan.apps.iter().map(|it| &it.id).collect();
    let unchanged: Vec<String> = asked.into_iter().filter(|it| !changed.contains(it)).collect();
    let warnings = warnings.iter().map(|it| v3::Violation { path: it.path.clone(), message: it.message.clone() });
    let warnings = warnings.chain(render::budget_warnings(&seen));
    let warnings = warnings.chain(unchanged.iter().flat_map(|it| outdated_secret_warnings(state, it))).collect();
    Ok(v3::Plan { unchanged, refused, warnings, ..plan })
}

/// Returns a warning for each secret of which the app still uses an old value.
fn outdated_secret_warnings(state: &State, id: &str) -> Vec<v3::Violation> {
    let Some(app) = AppId::parse(id).ok().and_then(|it| state.live_app(&it)) else { return Vec::new() };
    let secrets = app.current.spec.run.secrets.values().filter(|it| state.outdated(app, it).is_some());
    let reported = secrets.map(|it| v3::Violation {
        path: id.to_owned(),
        message: format!("still uses an old value of the secret '{it}'; run `ekiden app restart {id}` to update it"),
    });
    reported.collect()
}
