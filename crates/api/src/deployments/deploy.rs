//! `POST /v3/deploy`: creates, replaces or patches apps in one idempotent deployment, as a CI pipeline needs.

use super::consul_ports;
use crate::apps::cli_versions;
use crate::apps::updates::{UpdateKind, UpdateRequest, check_no_rescaling, resolve_all};
use crate::context::Api;
use crate::secrets::passwords;
use crate::transport::error::{Error, Missing, json};
use crate::transport::request::Request;
use crate::transport::response::{add_deployment, add_location_of, add_warnings, with_applied_warnings};
use axum::response::Response;
use cluster::state::format_version::TAKEOVERS;
use cluster::{
    AppId, Command, DeployCommand, DeploymentId, DeploymentOptions, Hash128, IdempotencyKey, Rejected, State, Version,
};
use control::SubmitError;
use http::{HeaderValue, StatusCode, header};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use wire::parse::{self, DeployRequest, Merge, RequestedApp, Warning};
use wire::{time, v3};

/// The idempotency key header (draft-ietf-httpapi-idempotency-key-header).
const KEY: &str = "idempotency-key";
/// Marks the response to a repeated request.
const REPLAYED: &str = "idempotency-replayed";
/// Length limit for an idempotency key.
const KEY_MAX: usize = 255;

/// Attempts at applying a patch when the app is changed concurrently.
const ATTEMPTS: usize = 5;

/// `POST /v3/deploy?strict=`
pub(crate) async fn deploy(api: &Api, request: &Request) -> Result<Response, Error> {
    let body = request.object()?;
    let wanted = ParsedDeploy::read(&body)?;
    let apps = &wanted.apps[..];
    let expected = expected(request, apps.len())?;
    let once = idempotency_key(request, &body)?;
    let mut attempt = 0;
    loop {
        attempt += 1;
        let state = api.state().await?;
        if let Some(before) = once.and_then(|it| state.completed_request(it)) {
            // Replay the earlier result, even if the apps have changed since.
            if once.is_some_and(|it| it.body != before.once.body) {
                return Err(Rejected::KeyTaken { deployment: before.deployment }.into());
            }
            return deploy_response(api, request, &state, &Deployed::replayed(before.deployment, apps));
        }
        if let (Some(expected), [one]) = (expected, apps) {
            check(&state, &one.id, expected)?;
        }
        let (mut command, warnings) = wanted.resolve(api, request, &state).await?;
        drop(state);
        request.check_strict(&warnings)?;
        if wanted.plan.as_ref().is_some_and(|it| *it != plan_id(&command)) {
            return Err(Error::StalePlan);
        }
        if request.query.first("waitForLock").is_some() {
            command.options.provenance.waited_ms = request.received_at.elapsed().as_millis() as u64;
        }
        let command = DeployCommand { once, ..command };
        let applied =
            match api.submit(request, Command::Deploy { request: Box::new(command) }).await {
                // A concurrent change won, so apply the patch to the new definition.
                Err(SubmitError::Rejected(
                    Rejected::Changed { .. } | Rejected::Exists { .. } | Rejected::NoApp { .. },
                )) if attempt < ATTEMPTS => continue,
                outcome => outcome?,
            };
        let deployment = applied.deployment.ok_or(Rejected::NoChange)?;
        let warnings = with_applied_warnings([warnings, request.unpinned.take_warnings()].concat(), &applied);
        let deployed = Deployed { deployment, apps, warnings, is_repeated: applied.repeated };
        return deploy_response(api, request, &*api.state().await?, &deployed);
    }
}

/// A parsed deploy or plan request.
pub(crate) struct ParsedDeploy {
    pub(super) apps: Vec<UpdateRequest>,
    force: bool,
    options: DeploymentOptions,
    /// Whether to resolve image names to digests again.
    refresh: bool,
    /// Whether backing services get the newest template.
    upgrades_services: bool,
    /// If set, the deploy must match the plan with this ID.
    pub(super) plan: Option<String>,
    warnings: Vec<Warning>,
}

impl ParsedDeploy {
    pub(crate) fn read(body: &Map<String, Value>) -> Result<Self, Error> {
        let (request, warnings) = parse::deploy_request(body)?;
        Ok(Self::of(request, warnings))
    }

    pub(super) fn of(request: DeployRequest, warnings: Vec<Warning>) -> Self {
        let DeployRequest { apps, force, options, refresh, upgrades_services, plan } = request;
        let asked = apps.into_iter().enumerate().map(|(n, (id, requested))| app_update(n, id, requested)).collect();
        Self { apps: asked, force, options, refresh, upgrades_services, plan, warnings }
    }

    /// Resolves the request against `state` and returns the command with its warnings.
    pub(crate) async fn resolve(
        &self,
        api: &Api,
        request: &Request,
        state: &State,
    ) -> Result<(DeployCommand, Vec<Warning>), Error> {
        let requested = cli_versions::complete_promotion(state, &self.options.provenance, &self.apps)?;
        let (defined, warned) = resolve_all(state, &requested)?;
        check_no_rescaling(&defined)?;
        let mut apps: Vec<_> = defined.into_iter().map(|it| (it.spec, it.expect)).collect();
        let mut warnings: Vec<Warning> = self.warnings.iter().cloned().chain(warned).collect();
        for ((spec, _), _) in apps.iter_mut().zip(&*requested).filter(|(_, asked)| asked.is_complete()) {
            warnings.extend(consul_ports::publish(api.config.consul, state, spec));
        }
        let mut command =
            DeployCommand { apps, force: self.force, once: None, options: self.options.clone(), passwords: Vec::new() };
        // Until every server is upgraded, a failing deployment keeps its lock.
        command.options.takes_over &= state.supports(TAKEOVERS);
        passwords::generate(api, state, &mut command)?;
        // The digests of new images, or of all with `refresh`, are part of both the plan and the deploy.
        let mut specs: Vec<_> = command.apps.iter_mut().map(|it| &mut it.0).collect();
        api.images.look_up(&api.control, &mut specs, self.refresh, &request.unpinned).await;
        warnings.extend(cli_versions::reconcile(state, &requested, specs, self.upgrades_services)?);
        Ok((command, warnings))
    }
}

/// Returns the plan ID: a hash of the resulting definitions and the versions they are based on.
pub(crate) fn plan_id(command: &DeployCommand) -> String {
    token_of(&command.apps)
}

/// Hashes the content of a plan.
pub(super) fn token_of(content: &impl serde::Serialize) -> String {
    // The log stores these types in the same encoding.
    let content = rmp_serde::to_vec(content).unwrap_or_default();
    let Hash128(first, last) = truncated_hash(Sha256::new().chain_update(content));
    format!("{first:016x}{last:016x}")
}

/// An accepted deploy request.
pub(crate) struct Deployed<'a> {
    pub(crate) deployment: DeploymentId,
    pub(crate) apps: &'a [UpdateRequest],
    pub(crate) warnings: Vec<Warning>,
    /// Whether this is a replay of an earlier request.
    pub(crate) is_repeated: bool,
}

impl<'a> Deployed<'a> {
    pub(super) fn replayed(deployment: DeploymentId, apps: &'a [UpdateRequest]) -> Self {
        Self { deployment, apps, warnings: Vec::new(), is_repeated: true }
    }
}

/// Responds with the request's deployment.
pub(crate) fn deploy_response(
    api: &Api,
    request: &Request,
    state: &State,
    deployed: &Deployed<'_>,
) -> Result<Response, Error> {
    let id = deployed.deployment;
    let Some(deployment) = state.deployment(id) else {
        let message = format!("this request was handled by deployment {id}, which is no longer in the history");
        return Err(Error::NotFound(Missing::Deployment, message));
    };
    let unchanged = deployed.apps.iter().filter(|it| !deployment.changes.contains_key(&it.id));
    let warnings = deployed.warnings.iter();
    let body = v3::DeployResponse {
        deployment: render::deployment_report(state, deployment, api.control.moment()),
        unchanged: unchanged.map(|it| it.id.to_string()).collect(),
        warnings: warnings.map(|it| v3::Violation { path: it.path.clone(), message: it.message.clone() }).collect(),
    };
    let mut response = json(StatusCode::ACCEPTED, &body);
    add_deployment(&mut response, &id.to_string());
    add_location_of(&mut response, request, &format!("/v3/deployments/{id}"));
    add_warnings(&mut response, &deployed.warnings);
    if deployed.is_repeated {
        response.headers_mut().insert(REPLAYED, HeaderValue::from_static("true"));
    }
    Ok(response)
}

/// Converts a requested app for [`resolve_all`].
fn app_update(n: usize, id: AppId, requested: RequestedApp) -> UpdateRequest {
    let body_path = format!("/apps({n})");
    match requested {
        RequestedApp::Full(update) => UpdateRequest { id, update, kind: UpdateKind::Replace, body_path },
        RequestedApp::Patch(update) => {
            UpdateRequest { id, update, kind: UpdateKind::Patch(Merge::NullUnsets), body_path }
        }
    }
}

/// The version that `If-Match` requires of a request's single app.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expected {
    /// Any version, but the app must exist.
    Any,
    Version(Version),
}

fn expected(request: &Request, n_apps: usize) -> Result<Option<Expected>, Error> {
    let Some(value) = request.headers.get(header::IF_MATCH) else { return Ok(None) };
    let text = value.to_str().unwrap_or_default().trim();
    let text = text.strip_prefix("W/").unwrap_or(text).trim_matches('"');
    if n_apps != 1 {
        let why = "If-Match only works with one app: for several, set 'version' next to each app's id";
        return Err(Error::Argument(why.to_owned()));
    }
    if text == "*" {
        return Ok(Some(Expected::Any));
    }
    let version = time::parse(text).ok_or_else(|| {
        let text = text.escape_debug();
        Error::Argument(format!(
            "If-Match must be an app's version, such as \"2026-11-21T08:00:00.000Z\"; got '{text}'"
        ))
    })?;
    Ok(Some(Expected::Version(version)))
}

fn check(state: &State, id: &AppId, expected: Expected) -> Result<(), Error> {
    let there = state.live_app(id).ok_or_else(|| Error::no_app(id))?.current.version;
    match expected {
        Expected::Version(version) if version != there => {
            Err(Error::Stale { app: id.clone(), version: time::print(there) })
        }
        Expected::Any | Expected::Version(_) => Ok(()),
    }
}

/// Returns the hashes of the idempotency key and the body, if the client sent a key.
pub(super) fn idempotency_key(request: &Request, body: &Map<String, Value>) -> Result<Option<IdempotencyKey>, Error> {
    let Some(value) = request.headers.get(KEY) else { return Ok(None) };
    let text = value.to_str().unwrap_or_default().trim();
    let key = text.strip_prefix('"').and_then(|it| it.strip_suffix('"')).unwrap_or(text);
    if key.is_empty() || key.len() > KEY_MAX {
        let why = format!("Idempotency-Key must be a unique string of 1 to {KEY_MAX} printable characters");
        return Err(Error::Argument(why));
    }
    let mut content = Sha256::new();
    digest(&mut content, body);
    Ok(Some(IdempotencyKey { key: truncated_hash(Sha256::new().chain_update(key)), body: truncated_hash(content) }))
}

fn truncated_hash(of: Sha256) -> Hash128 {
    let sum = of.finalize();
    let half = |at: usize| sum[at..at + 8].iter().fold(0, |number, it| number << 8 | u64::from(*it));
    Hash128(half(0), half(8))
}

/// Hashes an object canonically, independent of key order and whitespace.
fn digest(into: &mut Sha256, object: &Map<String, Value>) {
    let mut fields: Vec<_> = object.iter().collect();
    fields.sort_by_key(|(name, _)| *name);
    into.update("{");
    for (name, value) in fields {
        digest_value(into, &Value::String(name.clone()));
        digest_value(into, value);
    }
    into.update("}");
}

fn digest_value(into: &mut Sha256, value: &Value) {
    match value {
        Value::Object(fields) => digest(into, fields),
        Value::Array(items) => {
            into.update("[");
            for item in items {
                digest_value(into, item);
            }
            into.update("]");
        }
        // Strings keep their quotes, so they cannot collide with other values.
        plain => into.update(format!("{plain},")),
    }
}
