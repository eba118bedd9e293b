//! Checks a certificate chain and its key, and puts them into the form that gateways expect.

use base64::prelude::{BASE64_STANDARD, Engine};
use model::Timestamp;
use model::gateway::{CertificateFacts, TlsCertificate};
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::net::IpAddr;
use x509_parser::prelude::{ASN1Time, FromDer, GeneralName, X509Certificate, X509Name};

/// A CA whose clock is ahead issues certificates that start in our future.
const CLOCK_SKEW_MS: u64 = 300_000;

/// A usable certificate with its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certified {
    /// The chain, leaf first, and the key.
    pub pem: TlsCertificate,
    /// The leaf's issuer and validity.
    pub facts: CertificateFacts,
}

type Parsed<'a> = (&'a CertificateDer<'a>, X509Certificate<'a>);

/// Checks that `text` has one private key and its chain, in any order, and that the leaf is valid for `host` at `now`.
/// Any certificate is valid for the host `*`.
///
/// # Errors
/// Returns the reason and the fix. They never include the key.
pub fn check_pem(text: &[u8], host: &str, now: Timestamp) -> Result<Certified, String> {
    // Files that were joined may each start with a byte order mark, or lack their last line break.
    let text = String::from_utf8_lossy(text).replace('\u{feff}', "").replace("----------", "-----\n-----");
    let text = text.lines().map(str::trim).collect::<Vec<_>>().join("\n") + "\n";
    let key = private_key(&text)?;
    let unsupported = |_| "the private key is not supported: use RSA (2048 to 4096 bits), P-256, P-384 or Ed25519";
    let signer = any_supported_type(&key).map_err(unsupported)?;
    let encoded: Vec<_> = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<_, _>>().map_err(damaged)?;
    if encoded.is_empty() {
        return Err("it contains no certificate: store the chain and the key together, as PEM".to_owned());
    }
    let mut others = Vec::<Parsed<'_>>::new();
    for der in &encoded {
        let (_, parsed) = X509Certificate::from_der(der).map_err(|it| format!("a certificate is damaged: {it}"))?;
        if others.iter().all(|it| it.0 != der) {
            others.push((der, parsed));
        }
    }
    let public_key = signer.public_key();
    let leaf = others.iter().position(|it| public_key.as_deref() == Some(it.1.public_key().raw));
    let leaf = others.remove(leaf.ok_or("the private key does not belong to any of the certificates")?);
    let facts = check_leaf(&leaf.1, host, now)?;
    let chain = ordered_chain(leaf, others)?.iter().map(|it| encode("CERTIFICATE", it.0)).collect();
    let label = match key {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    Ok(Certified { pem: TlsCertificate { chain, key: encode(label, key.secret_der()) }, facts })
}

fn private_key(text: &str) -> Result<PrivateKeyDer<'static>, String> {
    if text.contains("BEGIN ENCRYPTED") || text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err("the private key has a passphrase: remove it with `openssl pkey -in FILE`".to_owned());
    }
    let mut keys: Vec<_> = PrivateKeyDer::pem_slice_iter(text.as_bytes()).collect::<Result<_, _>>().map_err(damaged)?;
    keys.dedup();
    if keys.len() > 1 {
        return Err(format!("it contains {} private keys: keep only the certificate's", keys.len()));
    }
    keys.pop().ok_or_else(|| "it contains no private key: store the chain and the key together, as PEM".to_owned())
}

/// The parser's own message may quote the key.
fn damaged(_: rustls::pki_types::pem::Error) -> String {
    "it is not valid PEM: a section is incomplete or is not Base64".to_owned()
}

fn check_leaf(leaf: &X509Certificate<'_>, host: &str, now: Timestamp) -> Result<CertificateFacts, String> {
    let time = |it: ASN1Time| Timestamp(u64::try_from(it.timestamp()).unwrap_or_default().saturating_mul(1000));
    let (not_before, not_after) = (time(leaf.validity().not_before), time(leaf.validity().not_after));
    if now >= not_after {
        return Err(format!("the certificate expired at {not_after}"));
    }
    if now.plus_ms(CLOCK_SKEW_MS) < not_before {
        return Err(format!("the certificate is not valid before {not_before}"));
    }
    let alternatives = leaf.subject_alternative_name().ok().flatten();
    let names: Vec<String> = alternatives.iter().flat_map(|it| &it.value.general_names).filter_map(host_of).collect();
    if names.is_empty() {
        return Err("the certificate has no subject alternative name, which clients require".to_owned());
    }
    let wildcard = host.split_once('.').map(|it| format!("*.{}", it.1));
    if host != "*" && !names.iter().any(|it| it == host || Some(it) == wildcard.as_ref()) {
        return Err(format!("the certificate is for {}, not for {host}", names.join(", ")));
    }
    Ok(CertificateFacts {
        issuer: display_name(leaf.issuer()),
        serial: leaf.serial.to_str_radix(16),
        not_before,
        not_after,
    })
}

fn host_of(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(it) => Some(it.to_ascii_lowercase()),
        GeneralName::IPAddress(it) => {
            let address =
                <[u8; 4]>::try_from(it).map(IpAddr::from).or_else(|_| <[u8; 16]>::try_from(it).map(IpAddr::from));
            address.ok().map(|it| it.to_string())
        }
        _ => None,
    }
}

/// Puts each certificate after the one that it signed.
fn ordered_chain<'a>(leaf: Parsed<'a>, mut others: Vec<Parsed<'a>>) -> Result<Vec<Parsed<'a>>, String> {
    let signed = |ca: &Parsed<'_>, it: &Parsed<'_>| ca.1.subject().as_raw() == it.1.issuer().as_raw();
    let mut chain = vec![leaf];
    // A cross-signed CA appears twice, so any certificate in the chain may have been signed by the next one.
    while let Some(at) = chain.iter().rev().find_map(|it| others.iter().position(|ca| signed(ca, it))) {
        chain.push(others.remove(at));
    }
    match others.first() {
        None => Ok(chain),
        Some(it) => Err(format!(
            "the certificate of '{}' is not part of the chain: remove it, or add the missing intermediate",
            display_name(it.1.subject())
        )),
    }
}

fn display_name(name: &X509Name<'_>) -> String {
    let part = name.iter_common_name().chain(name.iter_organization()).find_map(|it| it.as_str().ok());
    part.map_or_else(|| name.to_string(), str::to_owned).chars().filter(|it| !it.is_control()).take(100).collect()
}

fn encode(label: &str, der: &[u8]) -> String {
    let lines: Vec<String> = der.chunks(48).map(|it| BASE64_STANDARD.encode(it)).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

#[cfg(test)]
mod tests;
