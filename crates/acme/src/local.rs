//! The development CA, which can sign only names under `localhost`.

use crate::error::Error;
use crate::pem::{Certified, check_pem};
use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose, NameConstraints, PublicKeyData,
};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::{Duration, SystemTime};
use x509_parser::pem::parse_x509_pem;

/// The file that clients trust, in the CA's directory.
pub const LOCAL_CA_FILE: &str = "ca.pem";

const KEY_FILE: &str = "ca-key.pem";

const CA_LIFETIME: Duration = Duration::from_hours(10 * 365 * 24);

const LEAF_LIFETIME: Duration = Duration::from_hours(90 * 24);

/// Certificates start this much earlier, for clients whose clocks are behind.
const BACKDATING: Duration = Duration::from_hours(1);

/// A CA for `ekiden dev`. Its name constraints make it useless for any public name, so it is safe to trust.
pub struct LocalCa {
    id: String,
    issuer: Issuer<'static, KeyPair>,
}

impl LocalCa {
    /// Loads the CA from `dir`, or creates it there.
    ///
    /// # Errors
    /// The files cannot be read or written, or are damaged.
    pub fn open(dir: &Path, now: SystemTime) -> io::Result<Self> {
        if !dir.join(LOCAL_CA_FILE).try_exists()? {
            let (certificate, key) = generate(now).map_err(io::Error::other)?;
            fs::create_dir_all(dir)?;
            // The certificate comes last, so an interrupted start is repeated.
            write(&dir.join(KEY_FILE), &key, 0o600)?;
            write(&dir.join(LOCAL_CA_FILE), &certificate, 0o644)?;
        }
        let (certificate, key) =
            (fs::read_to_string(dir.join(LOCAL_CA_FILE))?, fs::read_to_string(dir.join(KEY_FILE))?);
        let damaged =
            || io::Error::other("its files are damaged or have expired; delete the directory to get a new CA");
        Self::parse(&certificate, &key, now).ok_or_else(damaged)
    }

    fn parse(certificate: &str, key: &str, now: SystemTime) -> Option<Self> {
        let (key, pem) = (KeyPair::from_pem(key).ok()?, parse_x509_pem(certificate.as_bytes()).ok()?.1);
        let parsed = pem.parse_x509().ok()?;
        let is_usable = parsed.public_key().raw == key.subject_public_key_info()
            && now < SystemTime::from(parsed.validity().not_after.to_datetime());
        let issuer = Issuer::from_ca_cert_pem(certificate, key).ok().filter(|_| is_usable)?;
        Some(Self { id: parsed.serial.to_str_radix(16), issuer })
    }

    /// Returns an ID that differs for each CA.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Issues a certificate for a host name or wildcard.
    ///
    /// # Errors
    /// The name cannot be put into a certificate.
    pub fn issue(&self, name: &str, now: SystemTime) -> Result<Certified, Error> {
        let (mut params, key) =
            (CertificateParams::new([name.to_owned()])?, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?);
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::OrganizationName, "Ekiden development");
        (params.not_before, params.not_after) = ((now - BACKDATING).into(), (now + LEAF_LIFETIME).into());
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.use_authority_key_identifier_extension = true;
        let pem = params.signed_by(&key, &self.issuer)?.pem() + &key.serialize_pem();
        check_pem(pem.as_bytes(), name, now.into()).map_err(Error::rejected)
    }
}

impl std::fmt::Debug for LocalCa {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LocalCa").field("id", &self.id).finish_non_exhaustive()
    }
}

/// Returns a new CA's certificate and key as PEM.
fn generate(now: SystemTime) -> Result<(String, String), rcgen::Error> {
    let (mut params, key) = (CertificateParams::default(), KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?);
    // Trust stores confuse CAs that share a name.
    let tag = key.public_key_raw().iter().rev().take(4).fold(0, |tag, byte| tag << 8 | u32::from(*byte));
    params.distinguished_name.push(DnType::CommonName, format!("Ekiden local CA {tag:08x}"));
    (params.not_before, params.not_after) = ((now - BACKDATING).into(), (now + CA_LIFETIME).into());
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let every_address = [CidrSubnet::from_v4_prefix([0; 4], 0), CidrSubnet::from_v6_prefix([0; 16], 0)];
    params.name_constraints = Some(NameConstraints {
        permitted_subtrees: vec![GeneralSubtree::DnsName("localhost".to_owned())],
        excluded_subtrees: every_address.map(GeneralSubtree::IpAddress).to_vec(),
    });
    Ok((params.self_signed(&key)?.pem(), key.serialize_pem()))
}

fn write(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    let temporary = path.with_extension("new");
    let mut file = File::options().write(true).create(true).truncate(true).mode(mode).open(&temporary)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(temporary, path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::client::WebPkiServerVerifier;
    use rustls::client::danger::ServerCertVerifier;
    use rustls::pki_types::pem::PemObject;
    use rustls::pki_types::{CertificateDer, UnixTime};
    use std::os::unix::fs::PermissionsExt;
    use std::sync::Arc;

    #[test]
    fn clients_accept_only_names_under_localhost() {
        let (dir, now) = (tempfile::tempdir().unwrap(), SystemTime::now());
        let ca = LocalCa::open(dir.path(), now).unwrap();
        let mut roots = rustls::RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(dir.path().join(LOCAL_CA_FILE)).unwrap()).unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(roots.into(), provider).build().unwrap();
        for (name, is_accepted) in [
            ("localhost", true),
            ("api.pay.localhost", true),
            ("example.com", false),
            ("notlocalhost", false),
            ("10.0.0.1", false),
        ] {
            let leaf = CertificateDer::from_pem_slice(ca.issue(name, now).unwrap().pem.chain.as_bytes()).unwrap();
            let verified = verifier.verify_server_cert(&leaf, &[], &name.try_into().unwrap(), &[], UnixTime::now());
            assert_eq!(verified.is_ok(), is_accepted, "{name}: {verified:?}");
        }
    }

    #[test]
    fn is_kept_across_starts_and_never_replaced_silently() {
        let (dir, now) = (tempfile::tempdir().unwrap(), SystemTime::now());
        let open = || LocalCa::open(dir.path(), now).map(|it| it.id);
        assert_eq!(open().unwrap(), open().unwrap());
        let key = dir.path().join(KEY_FILE);
        assert_eq!(fs::metadata(&key).unwrap().permissions().mode() & 0o077, 0);
        fs::write(&key, KeyPair::generate().unwrap().serialize_pem()).unwrap();
        assert!(open().unwrap_err().to_string().contains("damaged"));
    }
}
