//! The keys, certificates and ACL tokens of a datacenter that Ekiden installs.

use crate::error::{Error, Kind, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
};
use serde::{Deserialize, Serialize};

/// Consul's default. Its servers' certificates must have this name in theirs.
pub(super) const DATACENTER: &str = "dc1";

/// The CA's key is discarded, because all servers share one certificate and all clients another.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Credentials {
    pub(super) gossip_key: String,
    pub(super) ca: String,
    pub(super) server: Certified,
    pub(super) client: Certified,
    /// Only the hosts of servers have it.
    pub(super) management_token: String,
    /// The token of Consul's agents and of Ekiden.
    pub(super) node_token: String,
    /// The token of DNS queries, and of HTTP requests that have none.
    pub(super) lookup_token: String,
}

/// A certificate and its key, as PEM.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Certified {
    pub(super) certificate: String,
    pub(super) key: String,
}

impl Credentials {
    pub(super) fn generate() -> Result<Self> {
        let failed = |err| Error::new(Kind::Unexpected, format!("cannot create Consul's certificates: {err}"));
        let (ca, server, client) = certificates().map_err(failed)?;
        Ok(Self {
            gossip_key: STANDARD.encode(random::<32>()?),
            ca,
            server,
            client,
            management_token: token()?,
            node_token: token()?,
            lookup_token: token()?,
        })
    }

    /// Returns each token that must be created, with the name and the rules of its policy.
    pub(super) fn tokens(&self) -> [(&str, &'static str, &'static str); 2] {
        const NODE: &str = r#"node_prefix "" { policy = "write" }
service_prefix "" { policy = "write" }
agent_prefix "" { policy = "read" }"#;
        const LOOKUP: &str = r#"node_prefix "" { policy = "read" }
service_prefix "" { policy = "read" }"#;
        [(&self.node_token, "ekiden-node", NODE), (&self.lookup_token, "ekiden-lookup", LOOKUP)]
    }
}

/// Returns a CA, a server certificate and a client certificate. None expires, because nothing would renew it.
fn certificates() -> Result<(String, Certified, Certified), rcgen::Error> {
    let (mut params, key) = (CertificateParams::default(), KeyPair::generate()?);
    params.distinguished_name.push(DnType::CommonName, "Ekiden Consul CA");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let ca = params.self_signed(&key)?.pem();
    let issuer = Issuer::new(params, key);
    let issue = |role: &str| {
        let name = format!("{role}.{DATACENTER}.consul");
        let (mut params, key) = (CertificateParams::new([name.clone()])?, KeyPair::generate()?);
        params.distinguished_name.push(DnType::CommonName, name);
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        Ok::<_, rcgen::Error>(Certified {
            certificate: params.signed_by(&key, &issuer)?.pem(),
            key: key.serialize_pem(),
        })
    };
    Ok((ca, issue("server")?, issue("client")?))
}

/// Consul requires the form of a UUID.
fn token() -> Result<String> {
    let hex = format!("{:032x}", u128::from_be_bytes(random()?));
    Ok([&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-"))
}

fn random<const N: usize>() -> Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|err| Error::new(Kind::Unexpected, err.to_string()))?;
    Ok(bytes)
}
