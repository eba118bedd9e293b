//! API tokens and browser sessions, which store a token in a cookie.

use crate::context::Api;
use crate::transport::error::{Error, json};
use crate::transport::request::Request;
use crate::transport::response::{add_location_of, ok};
use crate::transport::user::{ApiCaller, COOKIE, LoggedInUser, new_token};
use axum::body::Body;
use axum::response::Response;
use cluster::{Command, Event, Principal, Rejected, Token};
use control::truncated_sha256;
use http::{HeaderValue, StatusCode, header};
use std::sync::Arc;
use wire::{parse, time, v3};

/// Lifetime of the session cookie. Long enough that regular users need not re-enter their token.
const COOKIE_MAX_AGE_S: u64 = 30 * 24 * 60 * 60;

/// `GET /v3/tokens`
pub(crate) async fn list(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    let mut tokens: Vec<_> = state.tokens().map(|it| render(it)).collect();
    tokens.sort_by(|a, b| a.name.cmp(&b.name));
    ok(&v3::TokenList { tokens })
}

/// `POST /v3/tokens`
pub(crate) async fn add(api: &Api, request: &Request) -> Result<Response, Error> {
    let mut options = parse::token(&request.object()?)?;
    let token = new_token().map_err(|_| Error::Busy { what: "requests" })?;
    options.sum = truncated_sha256(&token);
    let applied = api.submit(request, Command::AddToken { options }).await?;
    let added =
        applied.events.iter().find_map(|it| if let Event::TokenAdded { token } = it { Some(token) } else { None });
    let made = v3::Token { token: Some(token), ..render(added.ok_or(Error::Panicked)?) };
    let mut response = json(StatusCode::CREATED, &made);
    let name = percent_encoding::utf8_percent_encode(&made.name, percent_encoding::NON_ALPHANUMERIC);
    add_location_of(&mut response, request, &format!("/v3/tokens/{name}"));
    Ok(response)
}

/// `DELETE /v3/tokens/{name}`
pub(crate) async fn revoke(api: &Api, request: &Request) -> Result<Response, Error> {
    api.submit(request, Command::RevokeToken { name: request.params.name.clone() }).await?;
    Ok(no_content())
}

/// `GET /v3/session`: the caller's identity and permissions.
pub(crate) async fn session(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.local_state().await?;
    let needs_token = state.has_tokens() || api.config.first_token.is_some();
    let provider = api.config.login.as_ref().map(|it| it.name.clone());
    let session = describe(&request.caller, needs_token);
    let can_attach = session.role.is_some()
        && state.supports(cluster::state::format_version::JOB_INPUT)
        && state.nodes().all(|node| node.is_lost() || node.description.attaches_to_jobs());
    let public_url = state.trusted_api_url(api.control.now()).filter(|_| session.role.is_some());
    ok(&v3::Session { provider, can_attach, public_url, ..session })
}

/// `POST /v3/session`: stores a token in an `HttpOnly` cookie.
pub(crate) async fn start_session(api: &Api, request: &Request) -> Result<Response, Error> {
    let token = parse::session(&request.object()?)?;
    let state = api.state().await?;
    let found = state
        .token(truncated_sha256(&token))
        .filter(|it| it.is_valid_at(api.control.now()))
        .ok_or(Rejected::NoToken)?;
    session_response(found, &token, COOKIE_MAX_AGE_S, request)
}

/// Returns the session and sets its cookie, which lasts `for_s` seconds.
pub(crate) fn session_response(
    owned: &Arc<Token>,
    token: &str,
    for_s: u64,
    request: &Request,
) -> Result<Response, Error> {
    let caller = ApiCaller { principal: Principal::named("", owned.name.clone()), token: Some(Arc::clone(owned)) };
    let mut response = ok(&describe(&caller, true))?;
    set_cookie(&mut response, COOKIE, token, for_s, request);
    response.extensions_mut().insert(LoggedInUser(owned.name.clone()));
    Ok(response)
}

/// `DELETE /v3/session`: clears the cookie. Also revokes an OIDC session's token, or with `everywhere`, all the user's
/// OIDC sessions.
pub(crate) async fn end_session(api: &Api, request: &Request) -> Result<Response, Error> {
    let everywhere = request.query.flag("everywhere", false)?;
    if request.caller.is_oidc_session() {
        api.submit(request, Command::LogOut { everywhere }).await?;
    }
    let mut response = no_content();
    set_cookie(&mut response, COOKIE, "", 0, request);
    Ok(response)
}

/// Sets a cookie for `for_s` seconds. Scripts cannot read it, and cross-site requests do not include it.
pub(crate) fn set_cookie(response: &mut Response, name: &str, what: &str, for_s: u64, request: &Request) {
    let secure = if request.is_secure { "; Secure" } else { "" };
    let cookie = format!("{name}={what}; Path=/; HttpOnly; SameSite=Strict; Max-Age={for_s}{secure}");
    // A known token contains only characters that are valid in a header.
    if let Ok(cookie) = HeaderValue::from_str(&cookie) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
}

fn describe(caller: &ApiCaller, needs_token: bool) -> v3::Session {
    let token = caller.token.as_deref();
    v3::Session {
        needs_token,
        name: token.map(|it| it.name.clone()),
        role: match token {
            Some(it) => Some(it.role.name().to_owned()),
            // Authentication is disabled.
            None => (!needs_token).then(|| "admin".to_owned()),
        },
        scope: token.map(|it| it.scope.to_string()),
        until: token.and_then(|it| it.until).map(time::print),
        is_oidc_session: caller.is_oidc_session(),
        provider: None,
        can_attach: false,
        public_url: None,
    }
}

pub(crate) fn render(it: &Token) -> v3::Token {
    v3::Token {
        name: it.name.clone(),
        role: it.role.name().to_owned(),
        scope: it.scope.to_string(),
        since: time::print(it.since),
        by: it.by.clone(),
        until: it.until.map(time::print),
        is_oidc_session: it.is_oidc_session,
        token: None,
    }
}

fn no_content() -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}
