//! Applies a directory of apps, secrets and policies as one change, plans that change, and reports drift.

use super::deploy::{Deployed, ParsedDeploy, deploy_response, idempotency_key, plan_id, token_of};
use super::plan::dry_run;
use crate::context::Api;
use crate::secrets::passwords;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::{ok, with_applied_warnings};
use axum::response::Response;
use cluster::dry_run::simulator::DryRun;
use cluster::state::directories::{DroppedObject, KeepReason};
use cluster::{
    ApplyCommand, Command, CompletedRequest, DesiredPolicy, DesiredSecret, Directory, IdempotencyKey, ObjectKind,
    PathId, Plaintext, Rejected, RunPolicy, State,
};
use control::SubmitError;
use serde_json::{Map, Value};
use wire::parse::{self, DirectoryRequest, Warning};
use wire::v3;

/// Attempts at applying a directory whose objects change concurrently.
const ATTEMPTS: usize = 5;

/// The number of other directories that an error names.
const DIRECTORIES_LISTED: usize = 5;

/// `POST /v3/apply?strict=`
pub(crate) async fn apply(api: &Api, request: &Request) -> Result<Response, Error> {
    let body = request.object()?;
    let wanted = ParsedApply::read(&body)?;
    let once = idempotency_key(request, &without_secret_values(body))?;
    for _ in 0..ATTEMPTS {
        let state = api.state().await?;
        if let Some((once, before)) = once.and_then(|it| Some((it, state.completed_request(it)?))) {
            wanted.check_repeats(api, &state, once, &before)?;
            return deploy_response(api, request, &state, &Deployed::replayed(before.deployment, &wanted.deploy.apps));
        }
        let Resolved { mut command, warnings, .. } = wanted.resolve(api, request, &state).await?;
        request.check_strict(&warnings)?;
        if wanted.deploy.plan.as_ref().is_some_and(|it| *it != token(&state, &command)) {
            return Err(Error::StalePlan);
        }
        drop(state);
        command.deploy.once = once;
        if request.query.first("waitForLock").is_some() {
            command.deploy.options.provenance.waited_ms = request.received_at.elapsed().as_millis() as u64;
        }
        let applied = match api.submit(request, Command::Apply { request: Box::new(command) }).await {
            Err(SubmitError::Rejected(Rejected::Changed { .. } | Rejected::Exists { .. } | Rejected::NoApp { .. })) => {
                continue;
            }
            outcome => outcome?,
        };
        let deployed = Deployed {
            deployment: applied.deployment.ok_or(Rejected::NoChange)?,
            apps: &wanted.deploy.apps,
            warnings: with_applied_warnings(warnings, &applied),
            is_repeated: applied.repeated,
        };
        return deploy_response(api, request, &*api.state().await?, &deployed);
    }
    Err(Error::StalePlan)
}

/// `POST /v3/apply/plan?strict=`: changes nothing.
pub(crate) async fn plan(api: &Api, request: &Request) -> Result<Response, Error> {
    let wanted = ParsedApply::read(&request.object()?)?;
    let state = api.state().await?;
    let Resolved { command, dropped, warnings } = wanted.resolve(api, request, &state).await?;
    request.check_strict(&warnings)?;
    let to_command = |deploy| Command::Apply { request: Box::new(ApplyCommand { deploy, ..command.clone() }) };
    let mut plan = dry_run(api, request, &state, &command.deploy, &warnings, to_command)?;
    plan.token = token(&state, &command);
    let mut plan = render::apply_plan(&state, &command, &dropped, plan);
    if plan.plan.changes == 0 {
        // The records change if the directory is new, or if a change by hand has been copied into its files.
        let mut after = DryRun::of(&state, api.control.moment());
        let is_accepted = after.submit(request.principal(), to_command(command.deploy.clone())).is_ok();
        plan.up_to_date = is_accepted && !command.adopt && after.state.has_same_records(&state, &command.directory);
    }
    ok(&plan)
}

/// `GET /v3/drift?directory=&environment=`
pub(crate) async fn drift(api: &Api, request: &Request) -> Result<Response, Error> {
    let name = request.query.first("directory").filter(|it| !it.is_empty());
    let name = name.ok_or_else(|| Error::Argument("'directory' must name an applied directory".to_owned()))?;
    let environment = request.query.first("environment").unwrap_or_default();
    let directory = Directory { name: name.to_owned(), environment: environment.to_owned() };
    let state = api.state().await?;
    let scope = Some(api.control.scope()).filter(|it| !it.is_root()).map(|it| it.to_string());
    let all = state.directories();
    if !all.contains(&directory) {
        let (same, other): (Vec<_>, Vec<_>) = all.into_iter().partition(|it| it.name == directory.name);
        let known: Vec<String> = same.iter().chain(&other).take(DIRECTORIES_LISTED).map(ToString::to_string).collect();
        let known = if known.is_empty() {
            String::new()
        } else {
            format!("; applied directories include {}", known.join(", "))
        };
        let within = scope.map(|scope| format!(" within {scope}, the scope of your token")).unwrap_or_default();
        let message = format!("the directory {directory} has not been applied{within}{known}");
        return Err(Error::NotFound(Missing::Other, message));
    }
    ok(&v3::Drift { scope, ..render::drift(&state, &directory) })
}

/// `GET /v3/directories`
pub(crate) async fn directories(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    let directories = state.directories().into_iter().map(|it| render::applied_directory(&state, it)).collect();
    ok(&v3::AppliedDirectoryList { directories })
}

/// A parsed apply or plan request.
struct ParsedApply {
    deploy: ParsedDeploy,
    content: DirectoryRequest,
}

/// A request as a command for the current state.
struct Resolved {
    command: ApplyCommand,
    dropped: Vec<DroppedObject>,
    warnings: Vec<Warning>,
}

impl ParsedApply {
    fn read(body: &Map<String, Value>) -> Result<Self, Error> {
        let ((deploy, content), warnings) = parse::apply_request(body)?;
        Ok(Self { deploy: ParsedDeploy::of(deploy, warnings), content })
    }

    async fn resolve(&self, api: &Api, request: &Request, state: &State) -> Result<Resolved, Error> {
        let DirectoryRequest { directory, secrets, policies, files, prune, destroy_data, adopt, override_environments } =
            &self.content;
        let (deploy, mut warnings) = self.deploy.resolve(api, request, state).await?;
        warnings.extend(request.unpinned.take_warnings());
        let policy = |(path, rules): &(PathId, RunPolicy)| DesiredPolicy {
            path: path.clone(),
            before: state.run_policy(path).map(|it| RunPolicy::clone(it)),
            rules: rules.clone(),
        };
        let mut command = ApplyCommand {
            directory: directory.clone(),
            deploy,
            secrets: secrets
                .iter()
                .map(|(path, value)| desired_secret(api, state, path, value))
                .collect::<Result<_, _>>()?,
            policies: policies.iter().map(policy).collect(),
            files: files.clone(),
            prune: Vec::new(),
            forget: Vec::new(),
            adopt: *adopt,
            destroy_data: *destroy_data,
            override_environments: override_environments.clone(),
        };
        for ((path, value), _) in secrets.iter().zip(&command.secrets).filter(|(_, desired)| desired.sealed.is_some()) {
            passwords::check(state, command.deploy.apps.iter().map(|app| &app.0), path, value)?;
            let deployed = command.deploy.apps.iter().map(|app| &app.0);
            crate::route_auth::check_value(state, deployed, path, value.expose()).map_err(Error::Argument)?;
        }
        let dropped = state.dropped_objects(&command);
        command.prune = dropped.iter().filter(|it| *prune && it.kept.is_none()).map(|it| it.object.clone()).collect();
        let forgotten = dropped.iter().filter(|it| it.kept.as_ref().is_some_and(KeepReason::is_final));
        command.forget = forgotten.map(|it| it.object.clone()).collect();
        Ok(Resolved { command, dropped, warnings })
    }

    /// Rejects a request that reuses the idempotency key of a different one.
    fn check_repeats(
        &self,
        api: &Api,
        state: &State,
        once: IdempotencyKey,
        before: &CompletedRequest,
    ) -> Result<(), Error> {
        let version = state.deployment(before.deployment).map(|it| it.version);
        let was_applied = |(path, value): &(PathId, Plaintext)| {
            let stored = version.zip(state.secret(path)).and_then(|(version, it)| it.at(version));
            stored.is_none_or(|it| api.control.is_secret_value(path, &it.1.sealed, value))
        };
        if once.body == before.once.body && self.content.secrets.iter().all(was_applied) {
            return Ok(());
        }
        Err(Rejected::KeyTaken { deployment: before.deployment }.into())
    }
}

/// Encrypts a value, unless the secret already has it.
fn desired_secret(api: &Api, state: &State, path: &PathId, value: &Plaintext) -> Result<DesiredSecret, Error> {
    let newest = state.secret(path).and_then(|it| it.values.get_max());
    let is_same = newest.is_some_and(|it| api.control.is_secret_value(path, &it.1.sealed, value));
    let sealed = (!is_same).then(|| api.control.seal(path, value)).transpose().map_err(Error::EncryptionFailed)?;
    Ok(DesiredSecret { path: path.clone(), before: newest.map(|it| it.0), sealed })
}

/// Returns the plan token: a hash of the changes and of what they are based on. It is printed in CI logs, so no secret
/// value goes into it.
fn token(state: &State, command: &ApplyCommand) -> String {
    let secrets: Vec<_> = command.secrets.iter().map(|it| (&it.path, it.before, it.sealed.is_some())).collect();
    let pruned = command.prune.iter().map(|it| match it.kind {
        ObjectKind::App => state.app(&it.path.as_app()).map(|it| it.current.version),
        ObjectKind::Secret => state.secret(&it.path).map(|it| it.newest()),
        ObjectKind::Policy => None,
    });
    let pruned: Vec<_> = command.prune.iter().zip(pruned).collect();
    token_of(&(plan_id(&command.deploy), &command.directory, secrets, &command.policies, pruned, command.adopt))
}

/// Removes the secret values from a request. Its hash is stored unencrypted, and would let a reader of a backup test
/// guesses.
fn without_secret_values(mut body: Map<String, Value>) -> Map<String, Value> {
    let secrets = body.get_mut("secrets").and_then(Value::as_array_mut).into_iter().flatten();
    secrets.filter_map(Value::as_object_mut).for_each(|it| it.retain(|name, _| name == "path"));
    body
}
