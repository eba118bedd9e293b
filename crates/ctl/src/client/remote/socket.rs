//! WebSocket connections, with the same TLS settings and failover as other requests.

use super::{Attempt, MAX_RESPONSE_BYTES, RESPONSE_TIMEOUT, Remote, Request, parse_error_response};
use crate::error::{Error, Kind, Result};
use bytes::Bytes;
use http_body_util::{BodyExt, Limited};
use hyper::header::{self, HeaderValue};
use hyper::upgrade::Upgraded;
use hyper::{Response, StatusCode, body::Incoming};
use hyper_util::rt::TokioIo;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::client::generate_key;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::Role;

/// A WebSocket connection to a server.
pub(crate) type Socket = WebSocketStream<TokioIo<Upgraded>>;

impl Remote {
    /// Opens a WebSocket on the first available server.
    pub(crate) async fn socket(&self, request: &Request) -> Result<Socket> {
        self.try_servers(1, async |server| self.open_socket(server, request).await).await
    }

    async fn open_socket(&self, server: &str, request: &Request) -> Result<Socket, Attempt> {
        let place = format!("{} on {server}", request.line());
        let failed = |err: Error| Attempt::Final(err.at(&*place));
        let mut built = self.build(server, request).map_err(failed)?;
        let key = generate_key();
        let headers = built.headers_mut();
        headers.remove(header::CONTENT_TYPE);
        for (name, value) in [
            (header::CONNECTION, "upgrade"),
            (header::UPGRADE, "websocket"),
            (header::SEC_WEBSOCKET_VERSION, "13"),
            (header::SEC_WEBSOCKET_KEY, &key),
        ] {
            headers.extend(HeaderValue::from_str(value).ok().map(|it| (name, it)));
        }
        let response = match tokio::time::timeout(RESPONSE_TIMEOUT, self.client.request(built)).await {
            Ok(response) => response.map_err(|err| self.connection_failed(&err, request).at(&place))?,
            Err(_) => return Err(self.connection_lost("timed out after 60 s", request).at(&place)),
        };
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            return Err(classify_error_response(response).await.at(&place));
        }
        let accept = response.headers().get(header::SEC_WEBSOCKET_ACCEPT).map(HeaderValue::as_bytes);
        if accept != Some(derive_accept_key(key.as_bytes()).as_bytes()) {
            return Err(failed(Error::new(Kind::Unexpected, "the server did not complete the WebSocket handshake")));
        }
        let upgraded = hyper::upgrade::on(response)
            .await
            .map_err(|err| self.connection_lost(&err.to_string(), request).at(&place))?;
        Ok(WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Client, None).await)
    }
}

/// Classifies an error response as retryable or final.
pub(super) async fn classify_error_response(response: Response<Incoming>) -> Attempt {
    let (head, body) = response.into_parts();
    let body = Limited::new(body, MAX_RESPONSE_BYTES).collect().await;
    let body = body.map_or_else(|_| Bytes::new(), http_body_util::Collected::to_bytes);
    let retry_after = head.headers.get(header::RETRY_AFTER).and_then(|it| it.to_str().ok());
    let err = parse_error_response(head.status, &body, retry_after);
    let next = matches!(err.kind, Kind::Unreachable | Kind::Temporary);
    if next { Attempt::Retryable(err) } else { Attempt::Final(err) }
}
