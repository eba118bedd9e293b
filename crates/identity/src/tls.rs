//! Peer verification: mutual TLS 1.3 without host names.
//!
//! The client puts the expected server or agent, or "any" server, where TLS has the host name. Session resumption is
//! off, so every connection presents currently valid certificates and the server never writes data that the client
//! does not read.

use crate::credentials::{Credentials, fingerprint};
use crate::stream::Stream;
use crate::subject::{Role, Subject};
use crate::{Error, tcp, tls_errors};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, OtherError, RootCertStore, ServerConfig, SignatureScheme,
};
use std::io;
use std::sync::Arc;
use tokio::net::{TcpStream, lookup_host};
use tokio_rustls::TlsConnector;

/// The peer has a valid certificate but is not the expected server.
#[derive(Debug, thiserror::Error)]
#[error("connected to {}, but expected {expected_name}", found.as_ref().map_or("an unknown peer".to_owned(), |it| it.role.to_string()))]
struct UnexpectedPeer {
    found: Option<Subject>,
    expected_name: String,
}

/// A client that has no certificate yet, and verifies the server by the CA in its join token.
#[derive(Debug)]
pub struct JoinClient {
    config: Arc<ClientConfig>,
}

impl JoinClient {
    /// Creates a client that trusts the CA with this [`fingerprint`](crate::Ca::fingerprint).
    pub fn new(fingerprint: &str) -> Result<Self, Error> {
        Self::trusting(Trust::Fingerprint(fingerprint.to_owned()))
    }

    /// Creates a client that accepts any CA. Its connections are encrypted, but the server is not authenticated.
    pub fn unverified() -> Result<Self, Error> {
        Self::trusting(Trust::FirstUse)
    }

    fn trusting(trust: Trust) -> Result<Self, Error> {
        let mut config = client_of(trust)?.with_no_client_auth();
        harden(&mut config);
        Ok(Self { config: Arc::new(config) })
    }

    /// Connects to the server at `host:port`.
    pub async fn connect(&self, address: &str) -> io::Result<Stream> {
        connect(Arc::clone(&self.config), address, None).await
    }

    /// Explains a connection error, if the server's certificate caused it.
    pub fn explain_error(&self, error: &io::Error) -> Option<String> {
        tls_errors::explain_for_join_client(error)
    }
}

/// Builds the client configuration.
pub(crate) fn client(credentials: &Credentials) -> Result<Arc<ClientConfig>, Error> {
    let trust = Trust::Cas(roots(credentials)?, credentials.subject().cluster.clone());
    let mut config =
        client_of(trust)?.with_client_auth_cert(credentials.chain(), credentials.key()).map_err(Error::unusable)?;
    harden(&mut config);
    Ok(Arc::new(config))
}

/// Builds the server configuration. Client certificates are optional; callers authorize each request.
pub(crate) fn server(credentials: &Credentials) -> Result<Arc<ServerConfig>, Error> {
    let provider = provider();
    let clients = WebPkiClientVerifier::builder_with_provider(Arc::new(roots(credentials)?), Arc::clone(&provider));
    let clients = clients.allow_unauthenticated().build().map_err(Error::unusable)?;
    let builder = ServerConfig::builder_with_provider(provider).with_protocol_versions(&[&TLS13]);
    let builder = builder.map_err(Error::unusable)?.with_client_cert_verifier(clients);
    let mut config = builder.with_single_cert(credentials.chain(), credentials.key()).map_err(Error::unusable)?;
    config.send_tls13_tickets = 0;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    Ok(Arc::new(config))
}

/// Connects to `host:port`, expecting server `member`, or any server if `None`.
pub(crate) async fn connect(config: Arc<ClientConfig>, address: &str, member: Option<u64>) -> io::Result<Stream> {
    let addresses: Vec<_> = lookup_host(address).await?.collect();
    let stream = tcp::connect_staggered(&addresses).await?;
    Ok(Stream(TlsConnector::from(config).connect(expected_name(member), stream).await?.into()))
}

/// Performs the handshake on `stream`, expecting the agent with this ID.
pub(crate) async fn connect_agent(config: Arc<ClientConfig>, stream: TcpStream, agent: u64) -> io::Result<Stream> {
    Ok(Stream(TlsConnector::from(config).connect(agent_name(agent), stream).await?.into()))
}

fn agent_name(agent: u64) -> ServerName<'static> {
    ServerName::try_from(format!("{agent:016x}.agent")).expect("two short labels form a valid DNS name")
}

/// Encodes the expected server as a TLS server name.
pub(crate) fn expected_name(member: Option<u64>) -> ServerName<'static> {
    let name = member.map_or_else(|| "any.member".to_owned(), |id| format!("{id}.member"));
    ServerName::try_from(name).expect("two short labels form a valid DNS name")
}

fn client_of(trust: Trust) -> Result<rustls::ConfigBuilder<ClientConfig, rustls::client::WantsClientCert>, Error> {
    let provider = provider();
    let algorithms = provider.signature_verification_algorithms;
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&[&TLS13]);
    let members = Arc::new(ServerVerifier { trust, algorithms });
    Ok(builder.map_err(Error::unusable)?.dangerous().with_custom_certificate_verifier(members))
}

fn harden(config: &mut ClientConfig) {
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
}

fn roots(credentials: &Credentials) -> Result<RootCertStore, Error> {
    let mut roots = RootCertStore::empty();
    for authority in credentials.authorities() {
        roots.add(authority.clone()).map_err(Error::unusable)?;
    }
    Ok(roots)
}

pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Verifies that the peer is the expected server.
#[derive(Debug)]
struct ServerVerifier {
    trust: Trust,
    algorithms: WebPkiSupportedAlgorithms,
}

#[derive(Debug)]
enum Trust {
    /// These CAs, for servers of the named cluster.
    Cas(RootCertStore, String),
    /// The CA with this fingerprint, taken from the server's chain.
    Fingerprint(String),
    /// Whichever CA the server presents.
    FirstUse,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let mut shown = RootCertStore::empty();
        let (roots, cluster) = match &self.trust {
            Trust::Cas(roots, cluster) => (roots, Some(cluster)),
            Trust::Fingerprint(known) => {
                if let Some(authority) = intermediates.iter().find(|it| fingerprint(it) == *known) {
                    shown.add(authority.clone().into_owned())?;
                }
                (&shown, None)
            }
            Trust::FirstUse => {
                shown.add_parsable_certificates(intermediates.iter().cloned());
                (&shown, None)
            }
        };
        let certificate = ParsedCertificate::try_from(end_entity)?;
        verify_server_cert_signed_by_trust_anchor(&certificate, roots, intermediates, now, self.algorithms.all)?;
        let found = Subject::of(end_entity);
        let is_meant = found.as_ref().is_some_and(|it| match it.role {
            Role::Member(id) => {
                cluster.is_none_or(|cluster| *cluster == it.cluster)
                    && [expected_name(None), expected_name(Some(id))].contains(&server_name.to_owned())
            }
            Role::Agent(id) => cluster == Some(&it.cluster) && agent_name(id) == server_name.to_owned(),
        });
        if is_meant {
            return Ok(ServerCertVerified::assertion());
        }
        let name = server_name.to_str();
        let meant = match name.split_once('.') {
            Some(("any", _)) | None => "a server".to_owned(),
            Some((id, role)) => format!("{role} {id}"),
        };
        Err(CertificateError::Other(OtherError(Arc::new(UnexpectedPeer { found, expected_name: meant }))).into())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General("TLS 1.2 is not supported".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
