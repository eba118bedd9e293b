//! `POST /v3/convert/*`. A response depends only on the request's body.

use crate::context::Api;
use crate::transport::error::Error;
use crate::transport::request::Request;
use crate::transport::response::ok;
use appfile::convert;
use axum::response::Response;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// `POST /v3/convert/app-file`
pub(super) fn app_file(_: &Api, request: &Request) -> Result<Response, Error> {
    ok(&convert::app_file(&body(request)?))
}

/// `POST /v3/convert/release`
pub(super) fn release(_: &Api, request: &Request) -> Result<Response, Error> {
    ok(&convert::release(&body(request)?))
}

/// `POST /v3/convert/definition`
pub(super) fn definition(_: &Api, request: &Request) -> Result<Response, Error> {
    ok(&convert::definition(&body(request)?))
}

/// `POST /v3/convert/compose`
pub(super) fn compose(_: &Api, request: &Request) -> Result<Response, Error> {
    ok(&convert::compose(&body(request)?))
}

/// `POST /v3/convert/command`
pub(super) fn command(_: &Api, request: &Request) -> Result<Response, Error> {
    ok(&convert::command(&body(request)?).map_err(Error::Argument)?)
}

fn body<T: DeserializeOwned>(request: &Request) -> Result<T, Error> {
    serde_json::from_value(Value::Object(request.object()?))
        .map_err(|err| Error::Argument(format!("invalid request body: {err}")))
}
