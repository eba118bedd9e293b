//! This process's TLS identity: connects and accepts with renewable credentials.

use crate::blocking::Outgoing;
use crate::credentials::{Credentials, Validity, subject_name};
use crate::stream::Stream;
use crate::subject::{Role, Subject};
use crate::{Error, files, tls, tls_errors};
use rustls::{ClientConfig, ServerConfig};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::SystemTime;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

const ADDRESS: &str = "address";
const MEMBERS: &str = "members";

/// Returns the address that the server with this data directory advertised at its last start.
pub fn address_of(data_dir: &Path) -> Option<String> {
    files::read(&data_dir.join(crate::IDENTITY_DIR), ADDRESS).ok().flatten()
}

/// Saves the server addresses of the cluster that this server or agent joins.
pub fn save_servers(data_dir: &Path, members: &BTreeMap<u64, String>) -> Result<(), Error> {
    let text = serde_json::to_string(members).map_err(Error::unusable)?;
    files::write(&data_dir.join(crate::IDENTITY_DIR), MEMBERS, &text)
}

/// Returns the saved server addresses by ID. Returns `None` for a bootstrap server, or if none were received yet.
pub fn load_servers(data_dir: &Path) -> Result<Option<BTreeMap<u64, String>>, Error> {
    let kept = files::read(&data_dir.join(crate::IDENTITY_DIR), MEMBERS)?;
    kept.map(|it| serde_json::from_str(&it).map_err(|_| Error::Damaged { what: "the server list" })).transpose()
}

/// This process's TLS identity. Clones share their credentials, including renewals.
#[derive(Clone)]
pub struct Identity {
    inner: Arc<Inner>,
}

struct Inner {
    subject: Subject,
    /// Where renewed credentials are saved, if anywhere.
    data_dir: Option<PathBuf>,
    current: RwLock<Arc<Current>>,
    retired_cas: RwLock<BTreeSet<String>>,
}

struct Current {
    credentials: Credentials,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

impl Identity {
    /// Creates an identity whose credentials are not persisted.
    pub fn new(credentials: Credentials) -> Result<Self, Error> {
        Self::with_data_dir(credentials, None)
    }

    /// Loads the identity from a data directory, if it has one.
    pub fn load(data_dir: &Path) -> Result<Option<Self>, Error> {
        Credentials::load(data_dir)?.map(|it| Self::with_data_dir(it, Some(data_dir.to_owned()))).transpose()
    }

    /// Saves credentials in a data directory, replacing existing ones, and returns their identity.
    pub fn save(credentials: Credentials, data_dir: &Path) -> Result<Self, Error> {
        credentials.store(data_dir)?;
        Self::with_data_dir(credentials, Some(data_dir.to_owned()))
    }

    fn with_data_dir(credentials: Credentials, data_dir: Option<PathBuf>) -> Result<Self, Error> {
        let subject = credentials.subject().clone();
        let current = RwLock::new(Arc::new(Current::new(credentials)?));
        Ok(Self { inner: Arc::new(Inner { subject, data_dir, current, retired_cas: RwLock::default() }) })
    }

    /// Returns the certificate's subject.
    pub fn subject(&self) -> &Subject {
        &self.inner.subject
    }

    /// Returns the directory that holds the credentials.
    pub fn data_dir(&self) -> Option<&Path> {
        self.inner.data_dir.as_deref()
    }

    /// Returns the current credentials as PEM, including the private key.
    pub fn credentials_pem(&self) -> String {
        self.current().credentials.to_pem().to_owned()
    }

    /// Returns the certificate's validity period.
    pub fn validity(&self) -> Validity {
        self.current().credentials.validity()
    }

    /// Returns the fingerprints of the trusted CAs, newest last.
    pub fn trusted_cas(&self) -> Vec<String> {
        self.current().credentials.trusted_cas()
    }

    /// Returns the [names](Stream::issuer) of the CAs that are no longer trusted.
    pub fn retired_cas(&self) -> BTreeSet<String> {
        self.inner.retired_cas.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Saves new credentials and uses them for new connections.
    ///
    /// # Errors
    /// Also fails if they are for a different subject.
    pub fn renew(&self, credentials: Credentials) -> Result<(), Error> {
        if credentials.subject() != self.subject() {
            return Err(Error::unusable(format!("they were issued to {}", credentials.subject().uri())));
        }
        if let Some(data_dir) = self.data_dir() {
            credentials.store(data_dir)?;
        }
        let current = Arc::new(Current::new(credentials)?);
        let before = self.current();
        let gone = before.credentials.authorities().iter().filter(|it| !current.credentials.authorities().contains(it));
        let mut given_up = self.inner.retired_cas.write().unwrap_or_else(PoisonError::into_inner);
        given_up.extend(gone.filter_map(|it| subject_name(it)));
        *self.inner.current.write().unwrap_or_else(PoisonError::into_inner) = current;
        Ok(())
    }

    /// Saves this server's advertised address, for [`address_of`].
    pub fn save_address(&self, address: &str) -> Result<(), Error> {
        self.data_dir().map_or(Ok(()), |it| files::write(&it.join(crate::IDENTITY_DIR), ADDRESS, address))
    }

    /// Connects to `host:port` and verifies that it is server `member`, or any server if `None`. If the peer rejects
    /// our certificate, the first read fails.
    pub async fn connect(&self, address: &str, member: Option<u64>) -> io::Result<Stream> {
        tls::connect(Arc::clone(&self.current().client), address, member).await
    }

    /// Like [`Identity::connect`], over a blocking socket.
    pub fn connect_blocking(&self, socket: std::net::TcpStream, member: u64) -> io::Result<Outgoing> {
        Outgoing::new(Arc::clone(&self.current().client), tls::expected_name(Some(member)), socket)
    }

    /// Accepts a connection. [`Stream::subject`] identifies the peer.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<Stream> {
        let server = Arc::clone(&self.current().server);
        Ok(Stream(TlsAcceptor::from(server).accept(stream).await?.into()))
    }

    /// Verifies that `stream` leads to this cluster's agent `agent`, and waits until that has
    /// [accepted](Identity::accept_agent) this identity.
    pub async fn connect_agent(&self, stream: TcpStream, agent: u64) -> io::Result<Stream> {
        let mut stream = tls::connect_agent(Arc::clone(&self.current().client), stream, agent).await?;
        match stream.read(&mut [0]).await? {
            0 => Err(io::Error::new(io::ErrorKind::PermissionDenied, "the peer does not know this node")),
            _ => Ok(stream),
        }
    }

    /// Accepts a connection from an agent of this cluster for whose ID and [`Subject::since`] `is_known` holds, and
    /// returns both.
    pub async fn accept_agent(
        &self,
        stream: TcpStream,
        is_known: impl FnOnce(u64, u64) -> bool,
    ) -> io::Result<(Stream, (u64, u64))> {
        let mut stream = self.accept(stream).await?;
        let subject = stream.subject().filter(|it| it.cluster == self.subject().cluster);
        let agent = subject.and_then(|it| if let Role::Agent(id) = it.role { Some((id, it.since)) } else { None });
        let Some(agent) = agent.filter(|it| is_known(it.0, it.1)) else {
            return Err(io::Error::new(
                io::ErrorKind::PermissionDenied,
                "the peer is not a known agent of this cluster",
            ));
        };
        // A TLS 1.3 client finishes its handshake first. This byte tells it that what it sends will be read.
        stream.write_all(&[1]).await?;
        stream.flush().await?;
        Ok((stream, agent))
    }

    /// Explains a connection error, if a certificate caused it.
    pub fn explain_error(&self, error: &io::Error) -> Option<String> {
        tls_errors::explain(error, self.validity(), SystemTime::now())
    }

    fn current(&self) -> Arc<Current> {
        Arc::clone(&self.inner.current.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Identity").field(&self.inner.subject).finish()
    }
}

impl Current {
    fn new(credentials: Credentials) -> Result<Self, Error> {
        Ok(Self { client: tls::client(&credentials)?, server: tls::server(&credentials)?, credentials })
    }
}
