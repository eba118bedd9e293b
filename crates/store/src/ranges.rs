//! Accepts part of an object from a service that sends it with the wrong status.
//!
//! `rclone serve s3` answers a range request with the right bytes and `Content-Range`, but with 200 instead of 206.
//! `object_store` rejects that, so an interrupted download could not resume. It still verifies the range itself.

use async_trait::async_trait;
use http::StatusCode;
use http::header::{CONTENT_RANGE, RANGE};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};

#[derive(Debug)]
pub(crate) struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(Service(ReqwestConnector::default().connect(options)?)))
    }
}

#[derive(Debug)]
struct Service(HttpClient);

#[async_trait]
impl HttpService for Service {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let wants_range = request.headers().contains_key(RANGE);
        let mut response = self.0.execute(request).await?;
        if wants_range && response.status() == StatusCode::OK && response.headers().contains_key(CONTENT_RANGE) {
            *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        }
        Ok(response)
    }
}
