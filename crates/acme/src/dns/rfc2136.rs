//! Changes TXT and address records with dynamic updates (RFC 2136), signed with TSIG.

use super::connection::{Connection, parse_name};
use base64::prelude::{BASE64_STANDARD, Engine};
use hickory_net::NetError;
use hickory_net::client::ClientHandle;
use hickory_proto::op::ResponseCode;
use hickory_proto::rr::rdata::TXT;
use hickory_proto::rr::rdata::tsig::TsigAlgorithm;
use hickory_proto::rr::{RData, Record, TSigner};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

const TTL_SECONDS: u32 = 60;

/// Clients keep using a dead edge for this long after its record is removed.
const ADDRESS_TTL_SECONDS: u32 = 30;

/// The clock difference that a signature tolerates, as RFC 8945 recommends.
const FUDGE_SECONDS: u16 = 300;

const KEY_HINT: &str = "check the TSIG key's name, algorithm and secret, and that it may update";

/// A primary name server and the key that may update it. `Debug` hides the key.
#[derive(Clone)]
pub struct Rfc2136 {
    server: String,
    signer: TSigner,
}

impl Rfc2136 {
    /// Checks the settings. `server` is `host:port` and `secret` is Base64.
    ///
    /// # Errors
    /// Returns the invalid key of `[acme.dns]` and the reason.
    pub fn new(server: String, key_name: &str, algorithm: &str, secret: &str) -> Result<Self, (&'static str, String)> {
        let algorithm = match algorithm.to_ascii_lowercase().trim_end_matches('.') {
            "hmac-sha256" => TsigAlgorithm::HmacSha256,
            "hmac-sha384" => TsigAlgorithm::HmacSha384,
            "hmac-sha512" => TsigAlgorithm::HmacSha512,
            _ => {
                let why = format!("`{algorithm}` is not supported; use hmac-sha256, hmac-sha384 or hmac-sha512");
                return Err(("tsig_algorithm", why));
            }
        };
        let secret = BASE64_STANDARD.decode(secret.trim()).ok().filter(|it| !it.is_empty());
        let secret = secret.ok_or(("tsig_secret_file", "must contain only the key's secret, in Base64".to_owned()))?;
        let name = parse_name(key_name).map_err(|it| ("tsig_key", it))?;
        let signer = TSigner::new(secret, algorithm, name, FUDGE_SECONDS).map_err(|it| ("tsig_key", it.to_string()))?;
        Ok(Self { server, signer })
    }

    /// Returns the addresses that the server resolves a name to.
    ///
    /// # Errors
    /// Returns a message for the operator.
    pub async fn addresses(&self, name: &str) -> Result<BTreeSet<IpAddr>, String> {
        let query = async { Connection::open(&self.server, None).await?.addresses(&parse_name(name)?).await };
        query.await.map_err(|why| format!("cannot look up {name} on the DNS server {}: {why}", self.server))
    }

    /// Adds or removes one A or AAAA record. Repeating it changes nothing.
    ///
    /// # Errors
    /// Returns a message for the operator.
    pub async fn change_address(&self, add: bool, name: &str, address: IpAddr) -> Result<(), String> {
        self.update(add, name, ADDRESS_TTL_SECONDS, address.into()).await
    }

    /// Checks that the key may update a name, by removing an address that no host has.
    ///
    /// # Errors
    /// Returns a message for the operator.
    pub async fn check_key(&self, name: &str) -> Result<(), String> {
        self.change_address(false, name, Ipv4Addr::UNSPECIFIED.into()).await
    }

    /// Adds or removes one TXT value.
    pub(super) async fn change(&self, add: bool, name: &str, value: &str) -> Result<(), String> {
        let text = TXT::try_new([value.as_bytes()].into_iter()).map_err(|error| error.to_string())?;
        self.update(add, name, TTL_SECONDS, RData::TXT(text)).await
    }

    async fn update(&self, add: bool, name: &str, ttl_s: u32, data: RData) -> Result<(), String> {
        let hint = format!("{KEY_HINT} {} records", data.record_type());
        let update = async {
            let name = parse_name(name)?;
            let mut connection = Connection::open(&self.server, Some(self.signer.clone())).await?;
            let zone = connection.zone_of(&name).await?;
            let record = Record::from_rdata(name, ttl_s, data);
            let client = &mut connection.client;
            let response = if add { client.append(record, zone, false) } else { client.delete_by_rdata(record, zone) };
            let describe = |error| match error {
                // A server that rejects the signature responds without one.
                NetError::Proto(_) => format!("it did not accept the signature; {hint}"),
                other => other.to_string(),
            };
            match response.await.map_err(describe)?.response_code {
                ResponseCode::NoError => Ok(()),
                code => Err(format!("it responded with \"{code}\"; {hint}")),
            }
        };
        update.await.map_err(|why: String| format!("cannot update {name} on the DNS server {}: {why}", self.server))
    }
}

impl std::fmt::Debug for Rfc2136 {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Rfc2136").field("server", &self.server).finish_non_exhaustive()
    }
}
