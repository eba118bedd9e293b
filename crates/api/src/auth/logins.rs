//! People who log in by their company's identity provider: in a browser, or on a command line.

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

/// The cookie in which a browser keeps what it has begun.
const BEGUN: &str = "ekiden-login";
/// So long somebody may take at the provider's, seconds: who has lost his password needs a while.
const BEGUN_FOR_S: u64 = 30 * 60;
/// The page to which the provider sends him back.
const PAGE: &str = "/ui/login";
/// A device asks so often where nothing else was told, seconds (RFC 8628 §3.2).
const INTERVAL_S: u64 = 5;

/// `POST /v3/login`: where a browser goes to log in.
pub(crate) async fn begin(api: &Api, request: &Request) -> Result<Response, Error> {
    let (provider, _turn) = provider(api)?;
    let begun = provider.begin(page(request)).await?;
    let mut response = ok(&v3::LoginBegun { url: begun.url })?;
    keep(&mut response, BEGUN, &begun.secret, BEGUN_FOR_S, request);
    Ok(response)
}

/// `POST /v3/login/code`: it has come back, and keeps a token from now on.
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

/// `POST /v3/login/device`: what somebody types at the provider's, for a command line to be let in.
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

/// `POST /v3/login/device/look`: the command line's token, once he has typed it.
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

/// The provider, and the right to ask it.
fn provider(api: &Api) -> Result<(&Provider, OwnedSemaphorePermit), Error> {
    let provider = api.provider.as_ref().ok_or(Fault::Unknown)?;
    Ok((provider, provider.turn().ok_or(Error::Busy { what: "logins" })?))
}

/// Our page as this browser has it. That it is ours was looked at before; that nobody else gets the code, the provider looks
/// at too, which knows the addresses of our pages.
fn page(request: &Request) -> String {
    let text = |name| request.headers.get(name).and_then(|it| it.to_str().ok());
    let scheme = if request.is_secure { "https" } else { "http" };
    let own = || format!("{scheme}://{}", text(header::HOST).unwrap_or("localhost"));
    format!("{}{PAGE}", text(header::ORIGIN).map_or_else(own, str::to_owned))
}

/// Makes the token of somebody whom the provider knows: itself, and what the cluster keeps of it.
async fn log_in(api: &Api, provider: &Provider, person: &Person) -> Result<(String, Arc<Token>), Error> {
    let text = new_token().map_err(|_| Error::Busy { what: "requests" })?;
    let terms = provider.login.terms(person, sum_of(&text))?;
    api.control.submit(Principal::Leader, Command::AddToken { terms: terms.clone() }).await?;
    // Who has logged in need not see the part of the cluster that he saw before.
    let TokenTerms { name, sum, role, scope, for_ms, of_login, .. } = terms;
    let since = api.control.now();
    let (by, until) = (Principal::Leader.who().to_owned(), for_ms.map(|it| since.plus_ms(it)));
    Ok((text, Arc::new(Token { name, sum, role, scope, since, by, until, of_login })))
}
