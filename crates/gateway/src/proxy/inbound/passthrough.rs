//! TLS passthrough: finds the route of a connection from its `ClientHello`, which stays unread for the app.

use super::local::LocalResponse;
use crate::proxy::call::Port;
use crate::proxy::certificates::ACME_ALPN;
use crate::proxy::metrics::Rejection;
use crate::proxy::shared::Shared;
use crate::proxy::socket::{Io, Socket};
use crate::proxy::view::Target;
use http::StatusCode;
use model::gateway::{Challenge, Route};
use rustls::server::Acceptor;
use std::io;
use std::sync::Arc;

/// The largest `ClientHello` that rustls accepts is 64 KiB, without the headers of its records.
const HELLO_BYTES_MAX: usize = 128 * 1024;

/// The response to an HTTPS request for a passthrough route. Browsers repeat the request on a new connection.
pub(super) const MISDIRECTED: LocalResponse = LocalResponse::Reject(
    Rejection::BadRequest,
    StatusCode::MISDIRECTED_REQUEST,
    "this host uses TLS passthrough; open a TLS connection with its name as the server name",
);

/// Returns the passthrough route that a new connection asks for and its port, or `None` if the gateway terminates TLS.
pub(super) async fn find(shared: &Shared, stream: &mut Socket<impl Io>) -> io::Result<Option<(Arc<Target>, Port)>> {
    let Some(Hello { name, is_acme }) = hello(stream).await? else { return Ok(None) };
    let view = shared.view.load();
    // The cluster itself orders the certificate of the API's host.
    if is_acme && matches!(view.table.challenges.get(&name), Some(Challenge::TlsAlpn(_))) {
        return Ok(None);
    }
    let target = view.router.root(name.trim_end_matches('.')).filter(|it| it.is_passthrough());
    Ok(target.and_then(|target| match &target.route {
        Some(Route::Http(route)) => Some((Arc::clone(target), Port::Declared(route.port))),
        _ => None,
    }))
}

/// What a `ClientHello` asks for.
struct Hello {
    /// The lowercase server name, which is empty if the client sent none.
    name: String,
    /// The client validates a TLS-ALPN-01 challenge.
    is_acme: bool,
}

/// Returns `None` without a valid `ClientHello`.
async fn hello(stream: &mut Socket<impl Io>) -> io::Result<Option<Hello>> {
    let (mut acceptor, mut parsed) = (Acceptor::default(), 0);
    while parsed < HELLO_BYTES_MAX {
        if parsed == stream.peeked().len() {
            stream.peek_more().await?;
        }
        match acceptor.read_tls(&mut &stream.peeked()[parsed..]) {
            Ok(count @ 1..) => parsed += count,
            _ => break,
        }
        match acceptor.accept() {
            Ok(Some(accepted)) => {
                let hello = accepted.client_hello();
                let name = hello.server_name().unwrap_or_default().to_ascii_lowercase();
                let is_acme = hello.alpn().into_iter().flatten().any(|protocol| protocol == ACME_ALPN);
                return Ok(Some(Hello { name, is_acme }));
            }
            Ok(None) => {}
            Err(_) => break,
        }
    }
    Ok(None)
}
