//! OIDC single sign-on for browsers and the CLI.

use super::tokens::{greet, keep, print};
use crate::context::Api;
use crate::login::{Fault, Person, Progress, Provider};
use crate::transport::error::{Error, json};
use crate::transport::handlers::ok;
use crate::transport::request::Request;
use crate::transport::user::{Known, cookie, new_token};
use axum::response::Response;
use cluster::{Command, Principal, Token, TokenTerms};
use control::ControlPlane;
use control::sum_of;
use http::{StatusCode, header};
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;
use wire::{from_wire, v3};

/// Cookie that holds the state of a login in progress.
const BEGUN: &str = "ekiden-login";
/// Time allowed for logging in at the provider. Long enough for a password reset.
const BEGUN_FOR_S: u64 = 30 * 60;
/// Path that the provider redirects back to.
const PAGE: &str = "/ui/login";
/// Default polling interval of the device flow (RFC 8628 §3.2).
const INTERVAL_S: u64 = 5;

/// `POST /v3/login`: returns the provider's authorization URL.
pub(crate) async fn begin(api: &Api, request: &Request) -> Result<Response, Error> {
    let (provider, _turn) = provider(api)?;
    let begun = provider.begin(page(request)).await?;
    let mut response = ok(&v3::LoginBegun { url: begun.url })?;
    keep(&mut response, BEGUN, &begun.secret, BEGUN_FOR_S, request);
    Ok(response)
}

/// `POST /v3/login/code`: exchanges the authorization code for a session cookie.
pub(crate) async fn finish(api: &Api, request: &Request) -> Result<Response, Error> {
    let (provider, _turn) = provider(api)?;
    let [code, state] = from_wire::login(&request.object()?)?;
    let secret = cookie(&request.headers, BEGUN).unwrap_or_default();
    let person = provider.finish(page(request), &secret, &state, &code).await?;
    let (text, token) = log_in(api, provider, &person).await?;
    let mut response = greet(&token, &text, provider.login.lasts.as_secs(), request)?;
    keep(&mut response, BEGUN, "", 0, request);
    Ok(response)
}

/// `POST /v3/login/device`: starts the device flow and returns the user code.
pub(crate) async fn begin_device(api: &Api) -> Result<Response, Error> {
    let (provider, _turn) = provider(api)?;
    let begun = provider.begin_device().await?;
    ok(&v3::DeviceLogin {
        url: begun.verification_uri().to_string(),
        user_code: begun.user_code().secret().clone(),
        url_with_code: begun.verification_uri_complete().map(|it| it.secret().clone()),
        device_code: begun.device_code().secret().clone(),
        interval_seconds: begun.interval().as_secs(),
        lasts_seconds: begun.expires_in().as_secs(),
    })
}

/// `POST /v3/login/device/look`: returns a token once the user has entered the code.
pub(crate) async fn look_at_device(api: &Api, request: &Request) -> Result<Response, Error> {
    let (provider, _turn) = provider(api)?;
    let (code, interval_s) = from_wire::device(&request.object()?)?;
    let person = match provider.look_at_device(&code, interval_s.unwrap_or(INTERVAL_S)).await? {
        Progress::Done(person) => person,
        Progress::Waits(wait) => {
            let interval_seconds = Some(wait.as_secs());
            return Ok(json(StatusCode::ACCEPTED, &v3::DeviceAnswer { interval_seconds, token: None }));
        }
    };
    let (text, token) = log_in(api, provider, &person).await?;
    let token = v3::Token { token: Some(text), ..print(&token) };
    let mut response = ok(&v3::DeviceAnswer { interval_seconds: None, token: Some(token) })?;
    response.extensions_mut().insert(Known(person.name));
    Ok(response)
}

/// Returns the provider and a permit to call it.
fn provider(api: &Api) -> Result<(&Provider, OwnedSemaphorePermit), Error> {
    let provider = api.provider.as_ref().ok_or(Fault::Unknown)?;
    Ok((provider, provider.turn().ok_or(Error::Busy { what: "logins" })?))
}

/// Returns the redirect URI as this browser sees it. The origin was checked earlier, and the provider also checks the
/// URI against its registered ones.
fn page(request: &Request) -> String {
    let text = |name| request.headers.get(name).and_then(|it| it.to_str().ok());
    let scheme = if request.is_secure { "https" } else { "http" };
    let own = || format!("{scheme}://{}", text(header::HOST).unwrap_or("localhost"));
    format!("{}{PAGE}", text(header::ORIGIN).map_or_else(own, str::to_owned))
}

/// Creates a token for an authenticated user. Returns the token's text and its stored record.
async fn log_in(api: &Api, provider: &Provider, person: &Person) -> Result<(String, Arc<Token>), Error> {
    let text = new_token().map_err(|_| Error::Busy { what: "requests" })?;
    let terms = provider.login.terms(person, sum_of(&text))?;
    api.control.submit(Principal::Leader, Command::AddToken { terms: terms.clone() }).await?;
    // The user's previous scope may differ from the new one.
    let TokenTerms { name, sum, role, scope, for_ms, of_login, .. } = terms;
    let since = api.control.now();
    let (by, until) = (Principal::Leader.who().to_owned(), for_ms.map(|it| since.plus_ms(it)));
    Ok((text, Arc::new(Token { name, sum, role, scope, since, by, until, of_login })))
}
