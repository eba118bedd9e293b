//! Checks the authentication of routes against what the state machine cannot see: the values of secrets, and whether
//! the servers have an OIDC provider.

use crate::scoped::Scoped;
use cluster::{AppSpec, Command, GroupUpdate, PathId, Rejected, State};
use control::{Freshness, SubmitError};
use model::gateway::{AuthMethod, Route, des_hash_problem, ingress, parse_users};

/// Like [`check`], but reads the state only if the command has a route with authentication.
pub(crate) async fn check_command(control: &Scoped, has_provider: bool, command: &Command) -> Result<(), SubmitError> {
    if definitions(command).into_iter().any(has_auth) {
        let state = control.view(Freshness::Linearizable).await?;
        check(control, has_provider, &state, command)?;
    }
    Ok(())
}

/// Rejects a command that gives a route an authentication that no client could pass.
pub(crate) fn check(control: &Scoped, has_provider: bool, state: &State, command: &Command) -> Result<(), Rejected> {
    // A new value has been checked before it was encrypted.
    let is_replaced = |method: &AuthMethod| match (command, method) {
        (Command::Apply { request }, AuthMethod::Basic { secret }) => {
            request.secrets.iter().any(|it| it.path == *secret && it.sealed.is_some())
        }
        _ => false,
    };
    for spec in definitions(command).into_iter().filter(|spec| has_auth(spec)) {
        let had = state.live_app(&spec.id).map(|app| methods(&app.current.spec)).unwrap_or_default();
        let mut new = methods(spec).into_iter().filter(|method| !had.contains(method) && !is_replaced(method));
        if let Some(why) = new.find_map(|method| problem(control, has_provider, state, &method)) {
            return Err(Rejected::InvalidRoute { app: spec.id.clone(), why });
        }
    }
    Ok(())
}

/// Returns why no client could pass an authentication. The state machine reports a missing secret.
pub(crate) fn problem(control: &Scoped, has_provider: bool, state: &State, method: &AuthMethod) -> Option<String> {
    match method {
        AuthMethod::Oidc { .. } if !has_provider => {
            Some("`oidc` needs an identity provider: add `[oidc]` to the servers' configuration".to_owned())
        }
        AuthMethod::Basic { secret: path } => {
            let secret = state.secret(path)?;
            let (_, value) = secret.at(secret.newest())?;
            let is_new = state.user_lists().iter().all(|list| list.path != *path);
            control.examine_secret(path, &value.sealed, &|text: &str| malformed(path, text.as_bytes(), is_new))
        }
        AuthMethod::Oidc { .. } | AuthMethod::Forward(_) => None,
    }
}

/// Rejects a new value of a secret that lists the users of a route, which either exists or is among `deployed`.
pub(crate) fn check_value<'a>(
    state: &'a State,
    deployed: impl Iterator<Item = &'a AppSpec>,
    path: &PathId,
    value: &[u8],
) -> Result<(), String> {
    let mut specs = deployed.chain(state.apps().filter(|app| !app.removing).map(|app| &app.current.spec));
    let is_list = state.node_defaults().previews.users_secret() == Some(path)
        || specs.any(|spec| spec.policy.settings.users_secrets().any(|it| it == *path));
    if is_list { malformed(path, value, true).map_or(Ok(()), Err) } else { Ok(()) }
}

/// A list that is already in use may keep a password that looks like a hash. The edges report it.
fn malformed(path: &PathId, value: &[u8], is_new: bool) -> Option<String> {
    parse_users(value)
        .err()
        .or_else(|| des_hash_problem(value).filter(|_| is_new))
        .map(|why| format!("the secret '{path}' must list the users of basic authentication, but {why}"))
}

fn has_auth(spec: &AppSpec) -> bool {
    let mut routes = spec.policy.settings.routes.values();
    routes.any(|it| it.auth_basic_secret.is_set() || it.auth_oidc.is_set() || it.auth_oidc_allow.is_set())
}

fn methods(spec: &AppSpec) -> Vec<AuthMethod> {
    let routes = ingress(spec).routes;
    routes.iter().filter_map(Route::options).flat_map(|it| &it.auth).map(|it| it.method.clone()).collect()
}

pub(crate) fn definitions(command: &Command) -> Vec<&AppSpec> {
    match command {
        Command::PutApps { apps, .. } => apps.iter().map(|it| &it.0).collect(),
        Command::Deploy { request } | Command::PutEnvironment { request, .. } => {
            request.apps.iter().map(|it| &it.0).collect()
        }
        Command::Apply { request } => request.deploy.apps.iter().map(|it| &it.0).collect(),
        Command::PutGroup { update, .. } => in_group(update),
        _ => Vec::new(),
    }
}

fn in_group(update: &GroupUpdate) -> Vec<&AppSpec> {
    update.apps.iter().flatten().chain(update.groups.iter().flatten().flat_map(in_group)).collect()
}
