//! Lists, adds and removes address records with version 4 of Cloudflare's API.

#[cfg(test)]
mod tests;

use super::failure::Failure;
use cluster::edge_dns::Addresses;
use http::{Method, Request, header};
use http_body_util::{BodyExt as _, Full, Limited};
use http_client::tls::Trust;
use http_client::{Client, Proxies};
use serde_json::{Value, json};
use std::net::IpAddr;
use std::time::Duration;

pub(super) const API: &str = "https://api.cloudflare.com/client/v4";

/// The lowest that all plans allow.
const TTL_SECONDS: u32 = 60;

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 4 << 20;
const REASON_CHARS_MAX: usize = 300;

pub(super) struct Cloudflare {
    client: Client,
    api: String,
    token: String,
}

/// The address records of one name.
pub(super) struct Records {
    name: String,
    /// The path of the zone's records.
    path: String,
    /// Each record's address and ID.
    found: Vec<(IpAddr, String)>,
    /// Whether Cloudflare proxies the name, which new records must not change.
    is_proxied: bool,
}

impl Records {
    pub(super) fn addresses(&self) -> Addresses {
        self.found.iter().map(|(address, _)| *address).collect()
    }
}

impl Cloudflare {
    pub(super) fn new(api: &str, token: &str, proxies: Proxies) -> Result<Self, Failure> {
        let client = Client::new(proxies, TIMEOUT, &Trust::System, api.starts_with("https:"));
        let client = client.map_err(|reason| Failure::Unreachable { reason })?;
        Ok(Self { client, api: api.to_owned(), token: token.to_owned() })
    }

    /// `name` must be a valid host name or wildcard, which needs no escaping.
    pub(super) async fn records(&self, name: &str) -> Result<Records, Failure> {
        let path = format!("/zones/{}/dns_records", self.zone_of(name).await?);
        let listed = self.call(Method::GET, &format!("{path}?name.exact={name}&per_page=1000"), None).await?;
        let mut records = Records { name: name.to_owned(), path, found: Vec::new(), is_proxied: false };
        for record in listed.as_array().into_iter().flatten().filter(|record| record["name"] == name) {
            if record["type"] == "CNAME" {
                return Err(Failure::Alias { name: name.to_owned() });
            }
            let address = record["content"].as_str().and_then(|content| content.parse().ok());
            let address = address.filter(|address| record["type"] == kind(*address));
            if let Some((address, id)) = address.zip(record["id"].as_str()) {
                records.found.push((address, id.to_owned()));
                records.is_proxied |= record["proxied"] == true;
            }
        }
        Ok(records)
    }

    /// Adds or removes one record, unless `records` shows that this is done.
    pub(super) async fn change_address(&self, add: bool, records: &Records, address: IpAddr) -> Result<(), Failure> {
        let existing = records.found.iter().find(|(found, _)| *found == address);
        match existing {
            None if add => {
                // Proxied records have only the automatic TTL, which is written as 1.
                let ttl = if records.is_proxied { 1 } else { TTL_SECONDS };
                let record = json!({
                    "type": kind(address), "name": records.name, "content": address.to_string(),
                    "ttl": ttl, "proxied": records.is_proxied,
                });
                self.call(Method::POST, &records.path, Some(record)).await.map(drop)
            }
            Some((_, id)) if !add => self.call(Method::DELETE, &format!("{}/{id}", records.path), None).await.map(drop),
            _ => Ok(()),
        }
    }

    /// Returns the ID of the innermost zone that contains a name.
    async fn zone_of(&self, name: &str) -> Result<String, Failure> {
        let mut candidate = name.trim_start_matches("*.");
        while let Some((_, parent)) = candidate.split_once('.') {
            let zones = self.call(Method::GET, &format!("/zones?name={candidate}"), None).await?;
            if let Some(id) = zones[0]["id"].as_str() {
                return Ok(id.to_owned());
            }
            candidate = parent;
        }
        Err(Failure::NoZone { name: name.to_owned() })
    }

    /// Returns the `result` of a successful response.
    async fn call(&self, method: Method, path: &str, body: Option<Value>) -> Result<Value, Failure> {
        let exchange = async {
            let request = Request::builder()
                .method(method)
                .uri(format!("{}{path}", self.api))
                .header(header::AUTHORIZATION, format!("Bearer {}", self.token))
                .header(header::CONTENT_TYPE, "application/json")
                .header(header::USER_AGENT, concat!("Ekiden/", env!("CARGO_PKG_VERSION")))
                .body(Full::from(body.map(|body| body.to_string()).unwrap_or_default()));
            let response = self.client.request(request.map_err(|error| root_cause(&error))?).await;
            let (head, body) = response.map_err(|error| root_cause(&error))?.into_parts();
            let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await.map_err(|error| error.to_string())?;
            Ok((head.status, body.to_bytes()))
        };
        let timed_out = |_| Err(format!("no response within {} s", TIMEOUT.as_secs()));
        let response = tokio::time::timeout(TIMEOUT, exchange).await.unwrap_or_else(timed_out);
        let (status, body) = response.map_err(|reason| Failure::Unreachable { reason })?;
        let envelope: Value = serde_json::from_slice(&body).unwrap_or_default();
        if status.is_success() && envelope["success"] != false && !envelope["result"].is_null() {
            return Ok(envelope["result"].clone());
        }
        let message = envelope["errors"][0]["message"].as_str().unwrap_or("its response has no result");
        let reason = message.chars().filter(|c| !c.is_control()).take(REASON_CHARS_MAX).collect();
        Err(Failure::Cloudflare { status, reason })
    }
}

const fn kind(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "A" } else { "AAAA" }
}

fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}
