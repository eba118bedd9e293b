//! Tokens: by what users are known; and the session of a browser, which keeps one.

use crate::context::Api;
use crate::transport::error::{Error, json};
use crate::transport::handlers::{add_location_of, ok};
use crate::transport::request::Request;
use crate::transport::user::{COOKIE, Known, Visitor, new_token};
use axum::body::Body;
use axum::response::Response;
use cluster::{Command, Event, Principal, Rejected, Token};
use control::ControlPlane;
use control::sum_of;
use http::{HeaderValue, StatusCode, header};
use std::sync::Arc;
use wire::{from_wire, time, v3};

/// A browser keeps a token for so long, seconds: who works every week need not say it again.
const KEPT_S: u64 = 30 * 24 * 60 * 60;

/// `GET /v3/tokens`
pub(crate) async fn list(api: &Api) -> Result<Response, Error> {
    let state = api.state().await?;
    let mut tokens: Vec<_> = state.tokens().map(|it| print(it)).collect();
    tokens.sort_by(|a, b| a.name.cmp(&b.name));
    ok(&v3::TokenList { tokens })
}

/// `POST /v3/tokens`
pub(crate) async fn add(api: &Api, request: &Request) -> Result<Response, Error> {
    let mut terms = from_wire::token(&request.object()?)?;
    let token = new_token().map_err(|_| Error::Busy { what: "requests" })?;
    terms.sum = sum_of(&token);
    let applied = api.submit(request, Command::AddToken { terms }).await?;
    let added =
        applied.events.iter().find_map(|it| if let Event::TokenAdded { token } = it { Some(token) } else { None });
    let made = v3::Token { token: Some(token), ..print(added.ok_or(Error::Panicked)?) };
    let mut response = json(StatusCode::CREATED, &made);
    let name = percent_encoding::utf8_percent_encode(&made.name, percent_encoding::NON_ALPHANUMERIC);
    add_location_of(&mut response, request, &format!("/v3/tokens/{name}"));
    Ok(response)
}

/// `DELETE /v3/tokens/{name}`
pub(crate) async fn revoke(api: &Api, request: &Request) -> Result<Response, Error> {
    api.submit(request, Command::RevokeToken { name: request.params.name.clone() }).await?;
    Ok(empty())
}

/// `GET /v3/session`: who asks, and what he may.
pub(crate) async fn session(api: &Api, request: &Request) -> Result<Response, Error> {
    let state = api.recent().await?;
    let needs_token = state.has_users() || api.config.first_token.is_some();
    let provider = api.config.login.as_ref().map(|it| it.name.clone());
    ok(&v3::Session { provider, ..describe(&request.visitor, needs_token) })
}

/// `POST /v3/session`: has the browser keep a token, out of reach of its pages' scripts.
pub(crate) async fn begin(api: &Api, request: &Request) -> Result<Response, Error> {
    let token = from_wire::session(&request.object()?)?;
    let state = api.state().await?;
    let found = state.token(sum_of(&token)).filter(|it| it.holds(api.control.now())).ok_or(Rejected::NoToken)?;
    greet(found, &token, KEPT_S, request)
}

/// Tells a browser's person who he is, and has the browser keep his token for so long, seconds.
pub(crate) fn greet(owned: &Arc<Token>, token: &str, for_s: u64, request: &Request) -> Result<Response, Error> {
    let visitor = Visitor { principal: Principal::named("", owned.name.clone()), token: Some(Arc::clone(owned)) };
    let mut response = ok(&describe(&visitor, true))?;
    keep(&mut response, COOKIE, token, for_s, request);
    response.extensions_mut().insert(Known(owned.name.clone()));
    Ok(response)
}

/// `DELETE /v3/session`: the browser forgets its token. One of a login is good for nothing then, here or `everywhere`.
pub(crate) async fn end(api: &Api, request: &Request) -> Result<Response, Error> {
    let everywhere = request.query.flag("everywhere", false)?;
    if request.visitor.has_logged_in() {
        api.submit(request, Command::LogOut { everywhere }).await?;
    }
    let mut response = empty();
    keep(&mut response, COOKIE, "", 0, request);
    Ok(response)
}

/// Has a browser keep something for so long, seconds, where no script reaches it and no other site's page has it sent.
pub(crate) fn keep(response: &mut Response, name: &str, what: &str, for_s: u64, request: &Request) {
    // Where the page came by TLS, it is sent nowhere else.
    let secure = if request.is_secure { "; Secure" } else { "" };
    let cookie = format!("{name}={what}; Path=/; HttpOnly; SameSite=Strict; Max-Age={for_s}{secure}");
    // A token that is known has no character that a header refuses.
    if let Ok(cookie) = HeaderValue::from_str(&cookie) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
}

fn describe(visitor: &Visitor, needs_token: bool) -> v3::Session {
    let token = visitor.token.as_deref();
    v3::Session {
        needs_token,
        name: token.map(|it| it.name.clone()),
        role: match token {
            Some(it) => Some(it.role.name().to_owned()),
            // Nobody is told apart.
            None => (!needs_token).then(|| "admin".to_owned()),
        },
        scope: token.map(|it| it.scope.to_string()),
        until: token.and_then(|it| it.until).map(time::print),
        of_login: visitor.has_logged_in(),
        provider: None,
    }
}

pub(crate) fn print(it: &Token) -> v3::Token {
    v3::Token {
        name: it.name.clone(),
        role: it.role.name().to_owned(),
        scope: it.scope.to_string(),
        since: time::print(it.since),
        by: it.by.clone(),
        until: it.until.map(time::print),
        of_login: it.of_login,
        token: None,
    }
}

fn empty() -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}
