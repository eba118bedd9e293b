//! A TCP connection to one name server.

use hickory_net::client::{Client, ClientHandle};
use hickory_net::runtime::TokioRuntimeProvider;
use hickory_net::tcp::TcpClientStream;
use hickory_net::xfer::DnsMultiplexer;
use hickory_proto::op::{DnsResponse, ResponseCode};
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType, TSigner};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

/// Timeout for connecting, and for each response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A connection, which closes when it is dropped.
pub(super) struct Connection {
    pub(super) client: Client<TokioRuntimeProvider>,
}

impl Connection {
    /// Connects to the first address of `server` that accepts. `signer` signs updates.
    pub(super) async fn open(server: &str, signer: Option<TSigner>) -> Result<Self, String> {
        let mut failure = "it has no address".to_owned();
        for address in tokio::net::lookup_host(server).await.map_err(|it| it.to_string())? {
            let (stream, sender) = TcpClientStream::new(address, None, Some(TIMEOUT), TokioRuntimeProvider::default());
            match stream.await {
                Ok(stream) => {
                    let mut requests = DnsMultiplexer::new(stream, sender).with_timeout(TIMEOUT);
                    if let Some(signer) = signer {
                        requests = requests.with_signer(signer);
                    }
                    let (client, background) = Client::from_sender(requests);
                    tokio::spawn(background);
                    return Ok(Self { client });
                }
                Err(error) => failure = error.to_string(),
            }
        }
        Err(failure)
    }

    /// Returns the values of a name's TXT records.
    pub(super) async fn txt_values(&mut self, name: &str) -> Result<Vec<Vec<u8>>, String> {
        let response = self.query(parse_name(name)?, RecordType::TXT).await?;
        let value = |it: &Record| if let RData::TXT(txt) = &it.data { Some(txt.txt_data.concat()) } else { None };
        Ok(response.answers.iter().filter_map(value).collect())
    }

    /// Returns the addresses in a name's A and AAAA records.
    pub(super) async fn addresses(&mut self, name: &Name) -> Result<BTreeSet<IpAddr>, String> {
        let mut addresses = BTreeSet::new();
        for kind in [RecordType::A, RecordType::AAAA] {
            let response = self.query(name.clone(), kind).await?;
            if !matches!(response.response_code, ResponseCode::NoError | ResponseCode::NXDomain) {
                return Err(format!("it responded with \"{}\"; check that it serves the zone", response.response_code));
            }
            if response.answers.iter().any(|record| record.record_type() == RecordType::CNAME) {
                return Err("the name is a CNAME; manage its target instead".to_owned());
            }
            addresses.extend(response.answers.iter().filter_map(|record| record.data.ip_addr()));
        }
        Ok(addresses)
    }

    /// Returns the zone that contains a name.
    pub(super) async fn zone_of(&mut self, name: &Name) -> Result<Name, String> {
        let response = self.query(name.clone(), RecordType::SOA).await?;
        let mut records = response.answers.iter().chain(&response.authorities);
        let soa = records.find(|it| it.record_type() == RecordType::SOA && it.name.zone_of(name));
        soa.map(|it| it.name.clone()).ok_or_else(|| "it has no zone that contains this name".to_owned())
    }

    async fn query(&mut self, name: Name, kind: RecordType) -> Result<DnsResponse, String> {
        self.client.query(name, DNSClass::IN, kind).await.map_err(|it| it.to_string())
    }
}

/// Parses a domain name, with or without the final dot.
pub(super) fn parse_name(text: &str) -> Result<Name, String> {
    let mut name = Name::from_ascii(text).map_err(|it| format!("`{text}` is not a domain name: {it}"))?;
    name.set_fqdn(true);
    Ok(name)
}
