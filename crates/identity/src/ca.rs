//! The cluster CA: certificate issuance and key rotation.
//!
//! Every server holds all trusted keys. The newest issues certificates, and older ones stay trusted until the overlap
//! ends. Each older key cross-signs the newest, so peers that know only an older CA accept new certificates and need
//! not all switch at once.

use crate::credentials::{Credentials, SigningRequest, fingerprint, generate_key, seconds, subject_name};
use crate::subject::Subject;
use crate::{Error, files, random};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, SanType,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::fmt;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Certificate lifetime. Renewal starts at half of it, so a host that is offline for less recovers automatically.
pub const LIFETIME: Duration = Duration::from_hours(30 * 24);

/// A CA lasts as long as its cluster or until it is rotated. Its expiry date is not checked.
const CA_LIFETIME: Duration = Duration::from_hours(20 * 365 * 24);

/// Certificates are backdated by this much to tolerate clock skew.
const CLOCK_SKEW: Duration = Duration::from_hours(1);

/// Maximum number of trusted keys. All of them are sent in every handshake.
const KEYS_MAX: usize = 4;

const FILE: &str = "authority.pem";

/// Precedes each key in the file, followed by the time at which its overlap ends.
const KEY_HEADER: &str = "alone from ";

/// The cluster CA. Every server has a copy.
pub struct Ca {
    /// Newest first; never empty.
    keys: Vec<Key>,
}

/// A CA key and its certificate.
struct Key {
    issuer: Issuer<'static, KeyPair>,
    /// PEM.
    certificate: String,
    fingerprint: String,
    /// Creation time, in Unix seconds.
    created: i64,
    /// When older keys stop being trusted, in Unix seconds.
    overlap_end: i64,
}

impl Ca {
    /// Creates the CA of a new cluster.
    pub fn generate(cluster: &str, now: SystemTime) -> Result<Self, Error> {
        Ok(Self { keys: vec![Key::generate(cluster, now, now)?] })
    }

    /// Adds a new signing key. Existing keys stay trusted for `overlap`.
    ///
    /// # Errors
    /// Fails if the maximum number of keys is already trusted.
    pub fn rotate(&mut self, cluster: &str, now: SystemTime, overlap: Duration) -> Result<(), Error> {
        if self.keys.len() >= KEYS_MAX {
            let why = format!("{KEYS_MAX} CAs are already trusted: wait until the oldest is retired");
            return Err(Error::unusable(why));
        }
        // The new key must sort as the newest, even if the clock is behind.
        let after = UNIX_EPOCH + Duration::from_secs(self.keys[0].created.max(0) as u64 + 1) + CLOCK_SKEW;
        self.keys.insert(0, Key::generate(cluster, now.max(after), now + overlap)?);
        Ok(())
    }

    /// Adds another server's unexpired keys. Returns whether any were new.
    pub fn merge(&mut self, other: Self, now: SystemTime) -> bool {
        let before = self.keys.len();
        for key in other.keys {
            if self.keys.iter().all(|it| it.fingerprint != key.fingerprint) && !self.is_expired(&key, now) {
                self.keys.push(key);
            }
        }
        self.keys.sort_by(|a, b| b.rank().cmp(&a.rank()));
        self.keys.truncate(KEYS_MAX);
        self.keys.len() > before
    }

    /// Returns whether [`Ca::retire`] would remove any keys.
    pub fn has_expired_keys(&self, now: SystemTime) -> bool {
        self.keys.iter().any(|it| self.is_expired(it, now))
    }

    /// Removes the keys whose overlap has ended.
    pub fn retire(&mut self, now: SystemTime) {
        let over: Vec<bool> = self.keys.iter().map(|it| self.is_expired(it, now)).collect();
        let mut over = over.into_iter();
        self.keys.retain(|_| !over.next().unwrap_or_default());
    }

    fn is_expired(&self, key: &Key, now: SystemTime) -> bool {
        self.keys.iter().any(|it| it.rank() > key.rank() && it.overlap_end <= seconds(now))
    }

    /// Parses the output of [`Ca::to_pem`].
    pub fn from_pem(text: &str) -> Result<Self, Error> {
        // Files that predate rotation start with the key itself.
        let first = if text.starts_with(KEY_HEADER) { "" } else { "alone from 0\n" };
        let text = [first, text].concat();
        let mut keys = Vec::new();
        for part in text.split(KEY_HEADER).skip(1) {
            let (alone_from, pem) = part.split_once('\n').unwrap_or_default();
            let damaged = || Error::Damaged { what: "the CA" };
            let at = pem.find("-----BEGIN CERTIFICATE-----").ok_or_else(damaged)?;
            let (key, certificate) = pem.split_at(at);
            let alone_from = alone_from.trim().parse().map_err(|_| damaged())?;
            keys.push(Key::new(KeyPair::from_pem(key)?, certificate.to_owned(), alone_from)?);
        }
        if keys.is_empty() { Err(Error::Damaged { what: "the CA" }) } else { Ok(Self { keys }) }
    }

    /// Serializes all private keys and certificates. Anyone who has them can issue server and agent certificates.
    pub fn to_pem(&self) -> String {
        self.keys.iter().map(Key::to_pem).collect()
    }

    /// Loads the CA from a server's data directory, if it is there.
    pub fn load(data_dir: &Path) -> Result<Option<Self>, Error> {
        files::read(&data_dir.join(crate::IDENTITY_DIR), FILE)?.map(|it| Self::from_pem(&it)).transpose()
    }

    /// Saves the CA in a server's data directory.
    pub fn store(&self, data_dir: &Path) -> Result<(), Error> {
        files::write(&data_dir.join(crate::IDENTITY_DIR), FILE, &self.to_pem())
    }

    /// Returns the newest CA certificate as PEM.
    pub fn certificate(&self) -> &str {
        &self.keys[0].certificate
    }

    /// Returns the newest key's fingerprint, as used by join tokens and clients.
    pub fn fingerprint(&self) -> &str {
        &self.keys[0].fingerprint
    }

    /// Returns all trusted CA certificates as PEM, newest last.
    pub fn certificates(&self) -> String {
        self.keys.iter().rev().map(|it| it.certificate.as_str()).collect()
    }

    /// Returns the fingerprints of all trusted keys, newest last.
    pub fn fingerprints(&self) -> Vec<String> {
        self.keys.iter().rev().map(|it| it.fingerprint.clone()).collect()
    }

    /// Returns when the overlap ends, in Unix seconds, or `None` if there is only one key.
    pub fn overlap_end(&self) -> Option<i64> {
        (self.keys.len() > 1).then(|| self.keys[0].overlap_end)
    }

    /// Returns the PEM chain sent after each leaf certificate: the newest CA cross-signed by each older one, then [all
    /// trusted CAs](Ca::certificates).
    pub fn chain(&self, now: SystemTime) -> Result<String, Error> {
        let (newest, earlier) = (&self.keys[0], &self.keys[1..]);
        let crossed = earlier.iter().map(|it| newest.cross_signed_by(it, now)).collect::<Result<String, _>>()?;
        Ok(crossed + &self.certificates())
    }

    /// Issues a certificate to `subject` for the key in a [`SigningRequest`]. Everything else in the request is ignored.
    ///
    /// # Errors
    /// Fails if the request is malformed or not signed with its own key.
    pub fn issue(&self, request: &str, subject: &Subject, now: SystemTime) -> Result<String, Error> {
        let key = CertificateSigningRequestParams::from_pem(request)?.public_key;
        let mut params = params(&subject.role.to_string(), now, LIFETIME);
        params.subject_alt_names = vec![SanType::URI(subject.uri().try_into()?)];
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth, ExtendedKeyUsagePurpose::ServerAuth];
        params.use_authority_key_identifier_extension = true;
        Ok(params.signed_by(&key, &self.keys[0].issuer)?.pem())
    }

    /// Issues an HTTPS certificate for `hosts`. Returns the chain and the private key as PEM. The certificate is not
    /// valid for cluster RPC.
    pub fn issue_https(&self, hosts: &[String], now: SystemTime) -> Result<(String, String), Error> {
        let mut params = params("Ekiden API", now, LIFETIME);
        params.subject_alt_names = CertificateParams::new(hosts)?.subject_alt_names;
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.use_authority_key_identifier_extension = true;
        let key = generate_key()?;
        let certificate = params.signed_by(&key, &self.keys[0].issuer)?.pem();
        Ok((certificate + &self.chain(now)?, key.serialize_pem()))
    }

    /// Issues TLS credentials for local use.
    pub fn issue_credentials(&self, subject: &Subject, now: SystemTime) -> Result<Credentials, Error> {
        let request = SigningRequest::new()?;
        request.to_credentials(&self.issue(request.to_pem(), subject, now)?, &self.chain(now)?)
    }
}

impl Key {
    fn generate(cluster: &str, now: SystemTime, alone_from: SystemTime) -> Result<Self, Error> {
        // Names must be unique, because verifiers look up issuers by name.
        let number = u32::from_be_bytes(random::random()?);
        let mut params = params(&format!("Ekiden cluster {cluster} {number:08x}"), now, CA_LIFETIME);
        // Path length 1 lets it cross-sign its successor, which issues leaf certificates.
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(1));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
        let key = generate_key()?;
        let certificate = params.self_signed(&key)?;
        Self::new(key, certificate.pem(), seconds(alone_from))
    }

    fn new(key: KeyPair, certificate: String, overlap_end: i64) -> Result<Self, Error> {
        let damaged = || Error::Damaged { what: "the CA certificate" };
        let der = CertificateDer::from_pem_slice(certificate.as_bytes()).map_err(|_| damaged())?;
        let created = crate::Validity::of(&der).ok_or_else(damaged)?.from;
        let issuer = Issuer::from_ca_cert_der(&der, key)?;
        Ok(Self { issuer, certificate, fingerprint: fingerprint(&der), created, overlap_end })
    }

    fn to_pem(&self) -> String {
        format!("{KEY_HEADER}{}\n{}{}", self.overlap_end, self.issuer.key().serialize_pem(), self.certificate)
    }

    /// Returns a sort key on which all servers agree; greater is newer.
    fn rank(&self) -> (i64, &str) {
        (self.created, &self.fingerprint)
    }

    /// Returns this key's certificate cross-signed by `earlier`, as PEM.
    fn cross_signed_by(&self, earlier: &Self, now: SystemTime) -> Result<String, Error> {
        let der = CertificateDer::from_pem_slice(self.certificate.as_bytes());
        let name = der.ok().and_then(|it| subject_name(&it)).ok_or(Error::Damaged { what: "the CA certificate" })?;
        let mut params = params(&name, now, LIFETIME);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
        params.use_authority_key_identifier_extension = true;
        Ok(params.signed_by(self.issuer.key(), &earlier.issuer)?.pem())
    }
}

impl fmt::Debug for Ca {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Ca").field(&self.fingerprints()).finish()
    }
}

fn params(name: &str, now: SystemTime, lifetime: Duration) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = (now - CLOCK_SKEW).into();
    params.not_after = (now + lifetime).into();
    params
}
