//! The cluster's domain: the API's host, its route and certificate, and the previews' domain.

use crate::support::{Cluster, app, id, settings};
use cluster::certificates::{Obstacle, needs};
use cluster::gateway::{CertificateChange, CertificateSource, Issuers, Route, Table, Tls};
use cluster::*;

const HOST: &str = "ekiden.example.net";

fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    let member = |n| (n, Member { link: format!("10.0.0.{n}:4800"), http: format!("10.0.0.{n}:8080"), disk: 0 });
    cluster.submit(Command::AddMembers { members: [1, 2].map(member).into() }).unwrap();
    add_token(&mut cluster);
    cluster
}

fn add_token(cluster: &mut Cluster) {
    let options = TokenOptions {
        name: "admin".to_owned(),
        sum: Hash128(1, 1),
        role: Role::Admin,
        scope: PathId::root(),
        for_ms: None,
        replaces: false,
        is_oidc_session: false,
    };
    cluster.submit(Command::AddToken { options }).unwrap();
}

fn set(cluster: &mut Cluster, domain: Option<&str>) -> Result<Applied, Rejected> {
    let domain = Some(domain.map_or(DomainChange::Remove, |name| DomainChange::Use(Domain::parse(name).unwrap())));
    cluster
        .submit(Command::SetNodeDefaults { change: Box::new(DefaultsChange { domain, ..DefaultsChange::default() }) })
}

fn route(cluster: &mut Cluster, host: &str) -> Result<Applied, Rejected> {
    let mut spec = app("/web", 0);
    spec.policy.add_labels([("EKIDEN_INGRESS_0_HOST", host)]);
    let applied = cluster.put(spec);
    cluster.settle();
    applied
}

#[test]
fn domain_needs_the_format_version_and_a_token() {
    let mut cluster = Cluster::with_nodes(1);
    let change = Box::new(DefaultsChange { domain: Some(DomainChange::Remove), ..DefaultsChange::default() });
    assert_eq!(Command::SetNodeDefaults { change }.format_version(), 13);
    cluster.submit(Command::RaiseFormatVersion { format_version: 13 }).unwrap();
    let open = Rejected::InvalidDefaults(DefaultsError::DomainWithoutTokens);
    assert_eq!(set(&mut cluster, Some("example.net")), Err(open));
    add_token(&mut cluster);
    set(&mut cluster, Some("example.net")).unwrap();
}

#[test]
fn an_app_and_the_api_never_share_a_host() {
    let mut cluster = cluster();
    let version = route(&mut cluster, HOST).unwrap().version.unwrap();
    let taken = DefaultsError::ApiHostTaken { host: HOST.to_owned(), app: id("/web") };
    assert_eq!(set(&mut cluster, Some("example.net")), Err(Rejected::InvalidDefaults(taken)));
    assert_eq!(cluster.state.api_host(), None);

    route(&mut cluster, "www.example.net").unwrap();
    set(&mut cluster, Some("example.net")).unwrap();
    assert!(matches!(route(&mut cluster, HOST), Err(Rejected::InvalidRoute { .. })));
    drop(cluster.submit(Command::RestoreApp { app: id("/web"), version, pin: None, force: true }));
    assert!(cluster.state.routes_of(cluster.app("/web")).iter().all(|route| !route.name().starts_with(HOST)));
}

#[test]
fn edges_pass_the_host_through_to_the_current_servers() {
    let mut cluster = cluster();
    let (mut table, mut old) = (routing_table::derive(&cluster.state), cluster.state.clone());
    let without = table.clone();
    let mut follow = |state: &State| -> Table {
        routing_table::update(&mut table, &old, state);
        old = state.clone();
        assert_eq!(table, routing_table::derive(state));
        table.clone()
    };
    let servers = |table: &Table| -> Vec<String> {
        let endpoints = table.services.values().flat_map(|service| &service.endpoints);
        endpoints.map(|one| format!("{}:{}", table.nodes[&one.node].address, one.host_ports[0].unwrap())).collect()
    };
    set(&mut cluster, Some("example.net")).unwrap();
    let with = follow(&cluster.state);
    assert_eq!(servers(&with), ["10.0.0.1:8080", "10.0.0.2:8080"]);
    let (service_id, service) = with.services.get_min().unwrap();
    assert!(matches!(&service.routes[..], [Route::Http(route)] if route.host == HOST && route.tls == Tls::Passthrough));
    assert!(AppId::parse(service_id.as_str()).is_err() && !with.may_call(None, service_id));

    let moved = Member { link: "10.0.0.9:4800".to_owned(), http: "[2001:db8::9]:8443".to_owned(), disk: 0 };
    cluster.submit(Command::AddMembers { members: [(2, moved)].into() }).unwrap();
    assert_eq!(servers(&follow(&cluster.state)), ["10.0.0.1:8080", "2001:db8::9:8443"]);
    set(&mut cluster, None).unwrap();
    assert_eq!(follow(&cluster.state), without);
}

#[test]
fn api_host_has_its_own_certificate_even_under_a_wildcard() {
    let mut cluster = cluster();
    set(&mut cluster, Some("example.net")).unwrap();
    assert_eq!(needs(&cluster.state, Timestamp(0))[HOST].source, Err(Obstacle::NoAcmeForApi));
    let issuers = Issuers { acme: Some("https://ca.test".to_owned()), dns: true, local: None };
    cluster.submit(Command::ChangeCertificates { change: Box::new(CertificateChange::Issuers(issuers)) }).unwrap();
    route(&mut cluster, "*.example.net").unwrap();
    let needed = needs(&cluster.state, Timestamp(0));
    assert_eq!(needed.keys().collect::<Vec<_>>(), ["*.example.net", "*.preview.example.net", HOST]);
    assert_eq!(needed[HOST].source, Ok(CertificateSource::Acme("https://ca.test".to_owned())));
    assert_eq!(cluster.state.trusted_api_url(Timestamp(0)), None);
}

#[test]
fn configured_preview_domain_takes_precedence() {
    let mut cluster = cluster();
    set(&mut cluster, Some("example.net")).unwrap();
    assert_eq!(cluster.state.preview_domain().as_deref(), Some("preview.example.net"));
    assert_eq!(cluster.state.dns_names(), [HOST, "*.example.net", "*.preview.example.net"]);
    let settings = Settings { preview_domain: Some("pr.example".to_owned()), ..settings() };
    cluster.submit(Command::Configure { settings }).unwrap();
    assert_eq!(cluster.state.preview_domain().as_deref(), Some("pr.example"));
    assert_eq!(cluster.state.dns_names(), [HOST, "*.example.net"]);
}
