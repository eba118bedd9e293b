//! A client for the node's Consul agent, built on `consulrs`. It adds timeouts and a custom HTTP client, and isolates
//! that crate's outdated HTTP stack. It also decodes the service list itself, because `consulrs` fails on services that
//! have an address.

mod tls;

pub use tls::ClientCertificate;

use consulrs::api::catalog::requests::DeregisterEntityRequest;
use consulrs::api::service::requests::RegisterServiceRequest;
use consulrs::client::{Client as _, ConsulClient, ConsulClientSettings};
use consulrs::error::ClientError;
use rustify::endpoint::Endpoint;
use rustify::enums::{RequestMethod, RequestType, ResponseType};
use rustls::pki_types::CertificateDer;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::timeout;

/// Timeout for each request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Connection settings for the node's Consul agent.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Config {
    /// `http://host:port` or `https://host:port`.
    pub address: String,
    /// The ACL token.
    pub token: Option<String>,
    /// A file with the certificates (PEM) of the CAs to trust, instead of the system's.
    pub ca_file: Option<PathBuf>,
    /// The certificate for mutual TLS.
    pub client_certificate: Option<ClientCertificate>,
}

impl std::fmt::Debug for Config {
    /// Omits the token.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Config").field("address", &self.address).field("ca_file", &self.ca_file).finish_non_exhaustive()
    }
}

/// A Consul service registration, without its ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    /// The service name, which many registrations may share.
    pub name: String,
    /// Tags.
    pub tags: Vec<String>,
    /// The service's address.
    pub address: String,
    /// The service's port.
    pub port: u16,
    /// Key-value metadata.
    pub meta: BTreeMap<String, String>,
}

/// An error from the Consul client.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A CA, certificate or key file cannot be used.
    #[error("cannot use {}", path.display())]
    TlsFile {
        /// The file's path.
        path: PathBuf,
        /// The cause.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The HTTP client could not be built.
    #[error("cannot create the HTTP client")]
    Client(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The request failed or was rejected.
    #[error(transparent)]
    Request(Box<dyn std::error::Error + Send + Sync>),
    /// The request timed out.
    #[error("no response within {} s", REQUEST_TIMEOUT.as_secs())]
    Timeout,
    /// The name is not safe to use in a URL path.
    #[error("'{0}' is not a valid Consul name or ID")]
    Id(String),
}

/// A client for one Consul agent.
pub struct Client {
    client: ConsulClient,
}

impl Client {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// Fails if a CA, certificate or key file cannot be used.
    pub fn new(config: &Config) -> Result<Self, Error> {
        Self::with_system_cas(config, tls::system_cas)
    }

    fn with_system_cas(
        config: &Config,
        system_cas: impl FnOnce() -> Vec<CertificateDer<'static>>,
    ) -> Result<Self, Error> {
        let http = reqwest::Client::builder()
            .use_preconfigured_tls(tls::client_config(config, system_cas)?)
            // The agent is local, so ignore proxy settings.
            .no_proxy()
            .connect_timeout(REQUEST_TIMEOUT)
            .timeout(REQUEST_TIMEOUT)
            .redirect(reqwest::redirect::Policy::none());
        let http = http.build().map_err(|it| Error::Client(it.into()))?;
        let settings = ConsulClientSettings {
            address: config.address.clone(),
            ca_certs: Vec::new(),
            client_cert: None,
            client_key: None,
            token: config.token.clone(),
            verify: true,
            version: 1,
        };
        let http = rustify::clients::reqwest::Client::new(&config.address, http);
        Ok(Self { client: ConsulClient { http, settings } })
    }

    /// Returns all of the agent's services by ID, including those not registered by Ekiden.
    ///
    /// # Errors
    /// Fails if the request fails.
    pub async fn services(&self) -> Result<HashMap<String, Service>, Error> {
        let middleware = self.client.middle(None);
        let response = async {
            let response = ListServices.with_middleware(&middleware).exec(self.client.http()).await?;
            response.parse()
        };
        let services: HashMap<String, ListedService> = with_timeout(response).await?;
        Ok(services.into_iter().map(|(id, it)| (id, it.service())).collect())
    }

    /// Creates or replaces a registration.
    ///
    /// # Errors
    /// Fails if the request fails or is rejected.
    pub async fn register(&self, id: &str, service: Service) -> Result<(), Error> {
        let mut request = RegisterServiceRequest::builder();
        request
            .id(id)
            .name(service.name.as_str())
            .tags(service.tags)
            .address(service.address)
            .port(service.port)
            .meta(service.meta.into_iter().collect::<HashMap<_, _>>());
        let response = consulrs::service::register(&self.client, &service.name, Some(&mut request));
        with_timeout(response).await.map(drop)
    }

    /// Removes a registration. Succeeds if it does not exist.
    ///
    /// # Errors
    /// Fails if the request fails or is rejected.
    pub async fn deregister(&self, id: &str) -> Result<(), Error> {
        // Our IDs never need escaping, and we never remove other IDs.
        let id = path_segment(id)?;
        with_timeout(async {
            match consulrs::service::deregister(&self.client, id, None).await {
                // Newer Consul versions return 404 for an unknown ID.
                Ok(_) | Err(ClientError::APIError { code: 404, .. }) => Ok(()),
                Err(error) => Err(error),
            }
        })
        .await
    }

    /// Returns the nodes whose Consul agents have failed. Consul excludes their services from discovery but keeps the
    /// registrations for three days.
    ///
    /// # Errors
    /// Fails if the request fails.
    pub async fn dead_nodes(&self) -> Result<BTreeSet<String>, Error> {
        let middleware = self.client.middle(None);
        let response = async { ListCritical.with_middleware(&middleware).exec(self.client.http()).await?.parse() };
        let checks: Vec<CriticalCheck> = with_timeout(response).await?;
        Ok(checks.into_iter().filter(|it| it.check_id == "serfHealth").map(|it| it.node).collect())
    }

    /// Returns the nodes that have one of `addresses`.
    ///
    /// # Errors
    /// Fails if the request fails.
    pub async fn nodes_at(&self, addresses: &BTreeSet<&str>) -> Result<BTreeSet<String>, Error> {
        let middleware = self.client.middle(None);
        let response = async { ListNodes.with_middleware(&middleware).exec(self.client.http()).await?.parse() };
        let nodes: Vec<ListedNode> = with_timeout(response).await?;
        Ok(nodes.into_iter().filter(|it| addresses.contains(it.address.as_str())).map(|it| it.node).collect())
    }

    /// Returns the agent's node name.
    ///
    /// # Errors
    /// Fails if the request fails.
    pub async fn node(&self) -> Result<String, Error> {
        let middleware = self.client.middle(None);
        let response = async { GetAgentSelf.with_middleware(&middleware).exec(self.client.http()).await?.parse() };
        let it: Agent = with_timeout(response).await?;
        Ok(it.config.node_name)
    }

    /// Returns a node's catalog services by ID, or `None` if the node is unknown or the token cannot read it.
    ///
    /// # Errors
    /// Fails if the request fails.
    pub async fn services_of(&self, node: &str) -> Result<Option<HashMap<String, Service>>, Error> {
        let (middleware, node) = (self.client.middle(None), path_segment(node)?.to_owned());
        let response =
            async { GetCatalogNode { node }.with_middleware(&middleware).exec(self.client.http()).await?.parse() };
        // Consul returns `null` for an unknown node.
        let known: Option<CatalogNode> = with_timeout(response).await?;
        let listed = known.map(|it| it.services.unwrap_or_default());
        Ok(listed.map(|it| it.into_iter().map(|(id, it)| (id, it.service())).collect()))
    }

    /// Removes a service directly from the catalog, for a node whose agent has failed.
    ///
    /// # Errors
    /// Fails if the request fails or is rejected.
    pub async fn deregister_from_catalog(&self, node: &str, id: &str) -> Result<(), Error> {
        let mut request = DeregisterEntityRequest::builder();
        request.service_id(id);
        with_timeout(consulrs::catalog::deregister(&self.client, node, Some(&mut request))).await.map(drop)
    }
}

/// Checks that `name` can be used in a URL path without escaping.
fn path_segment(name: &str) -> Result<&str, Error> {
    let is_plain = !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it));
    if is_plain && !name.starts_with('.') { Ok(name) } else { Err(Error::Id(name.to_owned())) }
}

async fn with_timeout<T, E>(response: impl Future<Output = Result<T, E>>) -> Result<T, Error>
where
    E: std::error::Error + Send + Sync + 'static,
{
    match timeout(REQUEST_TIMEOUT, response).await {
        Ok(result) => result.map_err(|it| Error::Request(it.into())),
        Err(_) => Err(Error::Timeout),
    }
}

/// `GET /v1/agent/services`. Replaces the `consulrs` endpoint, which wrongly decodes `TaggedAddresses` as a map of
/// strings.
#[derive(Debug)]
struct ListServices;

impl Endpoint for ListServices {
    type Response = HashMap<String, ListedService>;
    const REQUEST_BODY_TYPE: RequestType = RequestType::JSON;
    const RESPONSE_BODY_TYPE: ResponseType = ResponseType::JSON;

    fn path(&self) -> String {
        "agent/services".to_owned()
    }

    fn method(&self) -> RequestMethod {
        RequestMethod::GET
    }
}

/// `GET /v1/health/state/critical`.
#[derive(Debug)]
struct ListCritical;

impl Endpoint for ListCritical {
    type Response = Vec<CriticalCheck>;
    const REQUEST_BODY_TYPE: RequestType = RequestType::JSON;
    const RESPONSE_BODY_TYPE: ResponseType = ResponseType::JSON;

    fn path(&self) -> String {
        "health/state/critical".to_owned()
    }

    fn method(&self) -> RequestMethod {
        RequestMethod::GET
    }
}

/// A failing check.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct CriticalCheck {
    node: String,
    #[serde(rename = "CheckID")]
    check_id: String,
}

/// `GET /v1/catalog/nodes`.
#[derive(Debug)]
struct ListNodes;

impl Endpoint for ListNodes {
    type Response = Vec<ListedNode>;
    const REQUEST_BODY_TYPE: RequestType = RequestType::JSON;
    const RESPONSE_BODY_TYPE: ResponseType = ResponseType::JSON;

    fn path(&self) -> String {
        "catalog/nodes".to_owned()
    }

    fn method(&self) -> RequestMethod {
        RequestMethod::GET
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedNode {
    node: String,
    address: String,
}

/// `GET /v1/agent/self`.
#[derive(Debug)]
struct GetAgentSelf;

impl Endpoint for GetAgentSelf {
    type Response = Agent;
    const REQUEST_BODY_TYPE: RequestType = RequestType::JSON;
    const RESPONSE_BODY_TYPE: ResponseType = ResponseType::JSON;

    fn path(&self) -> String {
        "agent/self".to_owned()
    }

    fn method(&self) -> RequestMethod {
        RequestMethod::GET
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Agent {
    config: AgentConfig,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AgentConfig {
    node_name: String,
}

/// `GET /v1/catalog/node/:node`.
#[derive(Debug)]
struct GetCatalogNode {
    node: String,
}

impl Endpoint for GetCatalogNode {
    type Response = Option<CatalogNode>;
    const REQUEST_BODY_TYPE: RequestType = RequestType::JSON;
    const RESPONSE_BODY_TYPE: ResponseType = ResponseType::JSON;

    fn path(&self) -> String {
        format!("catalog/node/{}", self.node)
    }

    fn method(&self) -> RequestMethod {
        RequestMethod::GET
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct CatalogNode {
    services: Option<HashMap<String, ListedService>>,
}

/// A service in a Consul response. Lists and maps may be `null`.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListedService {
    service: String,
    tags: Option<Vec<String>>,
    address: String,
    port: u16,
    meta: Option<BTreeMap<String, String>>,
}

impl ListedService {
    fn service(self) -> Service {
        Service {
            name: self.service,
            tags: self.tags.unwrap_or_default(),
            address: self.address,
            port: self.port,
            meta: self.meta.unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    #[test]
    fn decodes_service_list_with_nulls() {
        let text = r#"{"db": {"ID": "db", "Service": "db", "Tags": null, "Meta": null, "Port": 5432, "Address": "",
            "TaggedAddresses": {"lan_ipv4": {"Address": "10.0.0.1", "Port": 80}}, "Weights": {"Passing": 1}}}"#;
        let mut services: HashMap<String, ListedService> = serde_json::from_str(text).unwrap();
        let (meta, tags) = (BTreeMap::new(), vec![]);
        let expect = Service { name: "db".into(), tags, address: String::new(), port: 5432, meta };
        assert_eq!(services.remove("db").map(ListedService::service), Some(expect));
    }

    #[test]
    fn debug_output_omits_token() {
        let config = Config { address: "http://a:8500".into(), token: Some("s3cret".into()), ..Config::default() };
        assert!(!format!("{config:?}").contains("s3cret"));
    }

    /// Deregisters an ID that contains "404" at a mock that sends `response` and closes the connection.
    async fn deregister(response: &'static str) -> Result<(), Error> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0);
            stream.write_all(response.as_bytes()).await.unwrap();
        });
        Client::new(&Config { address, ..Config::default() }).unwrap().deregister("web.404").await
    }

    #[tokio::test]
    async fn only_status_404_means_that_a_service_is_already_gone() {
        deregister("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await.unwrap();
        deregister("HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n").await.unwrap();
        deregister("HTTP/1.1 500 Error\r\ncontent-length: 3\r\n\r\n404").await.unwrap_err();
        // The error for a closed connection contains the URL.
        deregister("").await.unwrap_err();
    }
}
