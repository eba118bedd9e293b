//! TLS settings for the connection to the Consul agent.

use crate::{Config, Error};
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The certificate that the client presents, for a Consul agent that verifies incoming connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientCertificate {
    /// The certificate, followed by any intermediate certificates (PEM).
    pub cert_file: PathBuf,
    /// Its unencrypted private key (PEM).
    pub key_file: PathBuf,
}

/// The CAs in the system's trust store, or in `SSL_CERT_FILE` and `SSL_CERT_DIR` if those are set.
pub(crate) fn system_cas() -> Vec<CertificateDer<'static>> {
    rustls_native_certs::load_native_certs().certs
}

/// Returns the TLS settings: the trusted CAs and the client certificate.
pub(crate) fn client_config(
    config: &Config,
    system_cas: impl FnOnce() -> Vec<CertificateDer<'static>>,
) -> Result<ClientConfig, Error> {
    let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::Client(error.into()))?
        .with_root_certificates(roots(config, system_cas)?);
    Ok(match &config.client_certificate {
        Some(files) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity(files)?))),
        None => builder.with_no_client_auth(),
    })
}

fn roots(config: &Config, system_cas: impl FnOnce() -> Vec<CertificateDer<'static>>) -> Result<RootCertStore, Error> {
    let mut roots = RootCertStore::empty();
    if let Some(path) = &config.ca_file {
        for ca in certificates(path, &read(path)?)? {
            roots.add(ca).map_err(|error| unusable(path, error))?;
        }
    } else if config.address.starts_with("https:") {
        // One malformed entry in the trust store must not fail the whole client.
        roots.add_parsable_certificates(system_cas());
        if !roots.is_empty() {
            return Ok(roots);
        }
    }
    roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
    Ok(roots)
}

fn identity(files: &ClientCertificate) -> Result<CertifiedKey, Error> {
    let ClientCertificate { cert_file, key_file } = files;
    let chain = certificates(cert_file, &read(cert_file)?)?;
    let key = PrivateKeyDer::from_pem_slice(&read(key_file)?);
    let key = key.map_err(|_| unusable(key_file, "the file contains no unencrypted PEM private key"))?;
    CertifiedKey::from_der(chain, key, &ring::default_provider())
        .map_err(|error| unusable(key_file, format!("the key cannot be used with {}: {error}", cert_file.display())))
}

fn certificates(path: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, Error> {
    match CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>() {
        Ok(found) if found.is_empty() => Err(unusable(path, "the file contains no PEM certificate")),
        found => found.map_err(|it| unusable(path, it)),
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    std::fs::read(path).map_err(|it| unusable(path, it))
}

fn unusable(path: &Path, source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::TlsFile { path: path.to_owned(), source: source.into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Client;
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
    use rustls::ServerConfig;
    use rustls::server::WebPkiClientVerifier;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    /// Writes `ca.pem`, and a certificate and a key for each of `server` and `client`.
    fn test_ca() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let write = |name: &str, pem: String| std::fs::write(dir.path().join(name), pem.trim_end()).unwrap();
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "test CA");
        write("ca.pem", params.self_signed(&key).unwrap().pem());
        let issuer = Issuer::new(params, key);
        for name in ["server", "client"] {
            let (params, key) =
                (CertificateParams::new(["127.0.0.1".to_owned()]).unwrap(), KeyPair::generate().unwrap());
            write(&format!("{name}.pem"), params.signed_by(&key, &issuer).unwrap().pem());
            write(&format!("{name}.key"), key.serialize_pem());
        }
        dir
    }

    fn load(path: &Path) -> CertificateDer<'static> {
        certificates(path, &read(path).unwrap()).unwrap().remove(0)
    }

    /// Starts a Consul mock without services.
    async fn consul(dir: &Path, verify_incoming: bool) -> Config {
        let (provider, mut roots) = (Arc::new(ring::default_provider()), RootCertStore::empty());
        roots.add(load(&dir.join("ca.pem"))).unwrap();
        let clients = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider));
        let clients = if verify_incoming { clients } else { clients.allow_unauthenticated() };
        let key = PrivateKeyDer::from_pem_file(dir.join("server.key")).unwrap();
        let server = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let server = server.with_client_cert_verifier(clients.build().unwrap());
        let server = server.with_single_cert(vec![load(&dir.join("server.pem"))], key).unwrap();
        let acceptor = TlsAcceptor::from(Arc::new(server));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("https://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let Ok(mut stream) = acceptor.accept(stream).await else { continue };
                if stream.read(&mut [0; 4096]).await.is_ok_and(|n| n > 0) {
                    let _ =
                        stream.write_all(b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 2\r\n\r\n{}").await;
                    let _ = stream.shutdown().await;
                }
            }
        });
        Config { address, ..Config::default() }
    }

    async fn connects(config: &Config, system_cas: Vec<CertificateDer<'static>>) -> bool {
        Client::with_system_cas(config, || system_cas).unwrap().services().await.is_ok()
    }

    #[tokio::test]
    async fn trusts_the_system_cas_unless_a_ca_file_is_set() {
        let (dir, other) = (test_ca(), test_ca());
        let config = consul(dir.path(), false).await;
        let system = vec![CertificateDer::from(b"malformed".to_vec()), load(&dir.path().join("ca.pem"))];
        assert!(connects(&config, system.clone()).await);
        assert!(!connects(&config, Vec::new()).await);
        let with_file = |dir: &Path| Config { ca_file: Some(dir.join("ca.pem")), ..config.clone() };
        assert!(connects(&with_file(dir.path()), Vec::new()).await);
        assert!(!connects(&with_file(other.path()), system).await);
    }

    #[tokio::test]
    async fn presents_the_client_certificate() {
        let dir = test_ca();
        let file = |name: &str| dir.path().join(name);
        let mut config = Config { ca_file: Some(file("ca.pem")), ..consul(dir.path(), true).await };
        assert!(!connects(&config, Vec::new()).await);
        config.client_certificate =
            Some(ClientCertificate { cert_file: file("client.pem"), key_file: file("client.key") });
        assert!(connects(&config, Vec::new()).await);
    }

    #[test]
    fn names_the_unusable_file() {
        let dir = test_ca();
        for (cert, key, culprit, reason) in [
            ("missing.pem", "client.key", "missing.pem", "No such file"),
            ("client.key", "client.pem", "client.key", "no PEM certificate"),
            ("client.pem", "ca.pem", "ca.pem", "no unencrypted PEM private key"),
            ("client.pem", "server.key", "server.key", "cannot be used with"),
        ] {
            let files = ClientCertificate { cert_file: dir.path().join(cert), key_file: dir.path().join(key) };
            let Err(Error::TlsFile { path, source }) = identity(&files) else { panic!("accepted {cert} and {key}") };
            assert!(path.ends_with(culprit) && source.to_string().contains(reason), "{}: {source}", path.display());
        }
    }
}
