//! `/v2/eventSubscriptions`: HTTP event callbacks.

use crate::context::Api;
use crate::shared::callbacks::SubscribeError;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use wire::time;
use wire::v2::{CallbackUrls, Event, EventBody};

/// `GET /v2/eventSubscriptions`
pub(crate) fn list(api: &Api) -> Result<Response, Error> {
    ok(&CallbackUrls { callback_urls: api.callbacks.urls() })
}

/// `POST /v2/eventSubscriptions?callbackUrl=`
pub(crate) fn add(api: &Api, request: &Request) -> Result<Response, Error> {
    let url = url(request)?;
    api.callbacks.add(api.source(), &api.config.event_callbacks, url).map_err(|refused| match refused {
        SubscribeError::InvalidUrl(_) => Error::Argument(refused.to_string()),
        SubscribeError::NotAllowed(_) | SubscribeError::TooMany => Error::Forbidden(refused.to_string()),
    })?;
    let body = EventBody::SubscribeEvent { client_ip: request.peer.clone(), callback_url: url.to_owned() };
    publish(api, body)
}

/// `DELETE /v2/eventSubscriptions?callbackUrl=`. As in Marathon, an unknown URL is not an error.
pub(crate) fn remove(api: &Api, request: &Request) -> Result<Response, Error> {
    let url = url(request)?;
    api.callbacks.remove(url);
    let body = EventBody::UnsubscribeEvent { client_ip: request.peer.clone(), callback_url: url.to_owned() };
    publish(api, body)
}

fn url(request: &Request) -> Result<&str, Error> {
    let missing =
        || Error::Argument("parameter 'callbackUrl' is missing: specify the URL to post events to".to_owned());
    request.query.first("callbackUrl").filter(|it| !it.is_empty()).ok_or_else(missing)
}

/// Publishes the event and returns it as the response.
fn publish(api: &Api, body: EventBody) -> Result<Response, Error> {
    // There may be no subscribers.
    api.notify(body.clone());
    ok(&Event { timestamp: time::print(api.control.now()), body })
}
