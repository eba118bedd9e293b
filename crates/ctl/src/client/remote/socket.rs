//! WebSocket connections, with the same TLS settings and failover as other requests.

use super::{ANSWER_TIMEOUT, Attempt, MAX_ANSWER_BYTES, Remote, Request, refusal};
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
        self.first(1, async |server| self.socket_of(server, request).await).await
    }

    async fn socket_of(&self, server: &str, request: &Request) -> Result<Socket, Attempt> {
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
        let answer = match tokio::time::timeout(ANSWER_TIMEOUT, self.client.request(built)).await {
            Ok(answer) => answer.map_err(|err| self.broken(&err, request).at(&place))?,
            Err(_) => return Err(self.cut("timed out after 60 s", request).at(&place)),
        };
        if answer.status() != StatusCode::SWITCHING_PROTOCOLS {
            return Err(refused(answer).await.at(&place));
        }
        let accept = answer.headers().get(header::SEC_WEBSOCKET_ACCEPT).map(HeaderValue::as_bytes);
        if accept != Some(derive_accept_key(key.as_bytes()).as_bytes()) {
            return Err(failed(Error::new(Kind::Unexpected, "the server did not complete the WebSocket handshake")));
        }
        let upgraded =
            hyper::upgrade::on(answer).await.map_err(|err| self.cut(&err.to_string(), request).at(&place))?;
        Ok(WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Client, None).await)
    }
}

/// Classifies an error response as retryable or final.
pub(super) async fn refused(answer: Response<Incoming>) -> Attempt {
    let (head, body) = answer.into_parts();
    let body = Limited::new(body, MAX_ANSWER_BYTES).collect().await;
    let body = body.map_or_else(|_| Bytes::new(), http_body_util::Collected::to_bytes);
    let retry_after = head.headers.get(header::RETRY_AFTER).and_then(|it| it.to_str().ok());
    let err = refusal(head.status, &body, retry_after);
    let next = matches!(err.kind, Kind::Unreachable | Kind::Temporary);
    if next { Attempt::Refused(err) } else { Attempt::Final(err) }
}
