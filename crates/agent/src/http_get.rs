//! A minimal HTTP(S) client for health checks and fetches. Each request uses its own connection.
//!
//! The caller supplies the connection, so a request cannot go elsewhere: the client uses no proxy, resolves no names
//! and does not follow redirects.

use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::{ACCEPT, CONNECTION, HOST, USER_AGENT};
use hyper::{HeaderMap, Request, StatusCode};
use hyper_util::rt::TokioIo;
use std::io;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinHandle;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::WantsClientCert;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{
    ClientConfig, ConfigBuilder, DigitallySignedStruct, Error as TlsError, RootCertStore, SignatureScheme,
    WantsVerifier, version,
};

/// A failed request.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The host is not a valid TLS server name.
    #[error("'{0}' is not a valid server name")]
    Name(String),
    /// The handshake or certificate verification failed.
    #[error("TLS handshake failed")]
    Tls(#[source] io::Error),
    /// The request could not be built.
    #[error("invalid HTTP request")]
    Request(#[from] hyper::http::Error),
    /// The response was malformed or truncated.
    #[error(transparent)]
    Http(#[from] hyper::Error),
}

type Builder<Step> = ConfigBuilder<ClientConfig, Step>;

/// TLS verification settings. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Tls(TlsConnector);

impl Tls {
    /// Verifies servers against the public CAs and `authorities`.
    ///
    /// # Errors
    /// Fails if a certificate is invalid.
    pub(crate) fn verifying(authorities: Vec<CertificateDer<'static>>) -> Result<Self, TlsError> {
        let mut roots = RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() };
        for authority in authorities {
            roots.add(authority)?;
        }
        Ok(Self::with(|it| it.with_root_certificates(roots)))
    }

    /// Encrypts the connection but skips certificate verification.
    pub(crate) fn insecure() -> Self {
        let anybody = Arc::new(NoVerification(ring::default_provider()));
        Self::with(|it| it.dangerous().with_custom_certificate_verifier(anybody))
    }

    fn with(verify: impl FnOnce(Builder<WantsVerifier>) -> Builder<WantsClientCert>) -> Self {
        let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_protocol_versions(&[&version::TLS13, &version::TLS12])
            .expect("the provider supports TLS 1.2 and 1.3");
        let mut config = verify(builder).with_no_client_auth();
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Self(TlsConnector::from(Arc::new(config)))
    }
}

/// A `GET` request.
pub(crate) struct GetRequest<'a> {
    /// TLS settings, or `None` for plain HTTP.
    pub(crate) tls: Option<&'a Tls>,
    /// Host name or IP address, without brackets.
    pub(crate) host: &'a str,
    /// The `Host` header, including the port unless it is the scheme's default.
    pub(crate) authority: &'a str,
    /// Path and query.
    pub(crate) target: &'a str,
}

/// A response with a streaming body. Dropping it closes the connection.
pub(crate) struct GetResponse {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    body: Incoming,
    _connection: AbortOnDrop,
}

impl GetResponse {
    /// Returns the next chunk of the body, or `None` at the end.
    pub(crate) async fn chunk(&mut self) -> Result<Option<Bytes>, Error> {
        loop {
            let Some(frame) = self.body.frame().await.transpose()? else { return Ok(None) };
            // Skip trailers.
            if let Ok(data) = frame.into_data() {
                return Ok(Some(data));
            }
        }
    }
}

/// Sends a `GET` request over `stream`. The caller must apply a timeout.
pub(crate) async fn get<S>(stream: S, question: &GetRequest<'_>) -> Result<GetResponse, Error>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    match question.tls {
        None => get_on(stream, question).await,
        Some(tls) => {
            let name = ServerName::try_from(question.host.to_owned());
            let name = name.map_err(|_| Error::Name(question.host.to_owned()))?;
            get_on(tls.0.connect(name, stream).await.map_err(Error::Tls)?, question).await
        }
    }
}

async fn get_on<S>(stream: S, question: &GetRequest<'_>) -> Result<GetResponse, Error>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let connection = AbortOnDrop(tokio::spawn(connection));
    let request = Request::get(question.target)
        .header(HOST, question.authority)
        .header(USER_AGENT, "ekiden")
        .header(ACCEPT, "*/*")
        .header(CONNECTION, "close")
        .body(Empty::<Bytes>::new())?;
    let (head, body) = sender.send_request(request).await?.into_parts();
    Ok(GetResponse { status: head.status, headers: head.headers, body, _connection: connection })
}

/// Aborts the connection task on drop.
struct AbortOnDrop(JoinHandle<Result<(), hyper::Error>>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Accepts any certificate.
#[derive(Debug)]
struct NoVerification(CryptoProvider);

impl ServerCertVerifier for NoVerification {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _revocation: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, TlsError> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, TlsError> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, TlsError> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
