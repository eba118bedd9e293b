//! `POST /v3/convert/*`. A response depends only on the request's body.

use crate::context::Api;
use crate::shared::converter::Converter;
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use axum::response::Response;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// `POST /v3/convert/app-file`
pub(super) fn app_file(api: &Api, request: &Request) -> Result<Response, Error> {
    ok(&converter(api)?.app_file(&body(request)?))
}

/// `POST /v3/convert/release`
pub(super) fn release(api: &Api, request: &Request) -> Result<Response, Error> {
    ok(&converter(api)?.release(&body(request)?))
}

/// `POST /v3/convert/definition`
pub(super) fn definition(api: &Api, request: &Request) -> Result<Response, Error> {
    ok(&converter(api)?.definition(&body(request)?))
}

/// `POST /v3/convert/compose`
pub(super) fn compose(api: &Api, request: &Request) -> Result<Response, Error> {
    ok(&converter(api)?.compose(&body(request)?))
}

/// `POST /v3/convert/command`
pub(super) fn command(api: &Api, request: &Request) -> Result<Response, Error> {
    ok(&converter(api)?.command(&body(request)?).map_err(Error::Argument)?)
}

fn converter(api: &Api) -> Result<&dyn Converter, Error> {
    let missing = || Error::NotFound(Missing::Other, "this server cannot convert app files; use the CLI".to_owned());
    api.config.converter.as_deref().ok_or_else(missing)
}

fn body<T: DeserializeOwned>(request: &Request) -> Result<T, Error> {
    serde_json::from_value(Value::Object(request.object()?))
        .map_err(|err| Error::Argument(format!("invalid request body: {err}")))
}
