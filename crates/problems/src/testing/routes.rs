//! Scenarios for the problems of gateways, routes and certificates.

use super::{Recipe, Scenario};
use crate::Kind;
use cluster::{Command, certificates};
use model::gateway::{CertificateChange, CertificateFacts, CertificateSource, GatewayInfo, IssuedCertificate, Issuers};

const HOST: &str = "shop.example";
const CA: &str = "https://ca.example";

pub(super) const RECIPES: &[Recipe] = &[
    (Kind::GatewayDown, disconnect),
    (Kind::RouteImpaired, disconnect),
    (Kind::GatewayProblem, |cluster| {
        add_edge(cluster, true, "off");
        cluster.seen.gateways.connected.insert(3, vec!["service names do not work on docker0".to_owned()]);
    }),
    (Kind::EdgeUnapproved, |cluster| add_edge(cluster, false, "off")),
    (Kind::RouteNotServed, |cluster| add_edge(cluster, false, "off")),
    (Kind::CertificateUnusable, |cluster| add_edge(cluster, true, "auto")),
    (Kind::CertificateFailing, |cluster| {
        let failure = certificates::failure(None, source(), "refused", None, cluster.state.time());
        order(cluster, CertificateChange::Failed { name: HOST.to_owned(), failure, keep_order: false });
    }),
    (Kind::CertificateExpiring, |cluster| {
        let facts =
            CertificateFacts { not_after: cluster.state.time().plus_ms(3_600_000), ..CertificateFacts::default() };
        let (renew_at, key) = (facts.default_renewal(), model::Ciphertext::new(Vec::new()));
        let certificate = IssuedCertificate { source: source(), chain: String::new(), key, facts, renew_at };
        order(cluster, CertificateChange::Issued { name: HOST.to_owned(), certificate });
    }),
];

/// Makes `n3` an edge, and gives `/shop/web` a route.
fn add_edge(cluster: &mut Scenario, is_approved: bool, tls: &str) {
    let info = GatewayInfo { peer_port: 4801, http_port: Some(80), https_port: Some(443), ..GatewayInfo::default() };
    cluster.submit(Command::RegisterGateway { agent: 3, info });
    cluster.seen.gateways.connected.insert(3, Vec::new());
    if is_approved {
        cluster.submit(Command::ApproveEdge { agent: 3, approved: true });
    }
    cluster.run(Scenario::spec("/shop/web", 2), &[("EKIDEN_INGRESS_0_HOST", HOST), ("EKIDEN_INGRESS_0_TLS", tls)]);
}

fn disconnect(cluster: &mut Scenario) {
    add_edge(cluster, true, "off");
    cluster.seen.gateways.connected.clear();
}

fn source() -> CertificateSource {
    CertificateSource::Acme(CA.to_owned())
}

fn order(cluster: &mut Scenario, result: CertificateChange) {
    add_edge(cluster, true, "auto");
    for change in [CertificateChange::Issuers(Issuers { acme: Some(CA.to_owned()), dns: false, local: None }), result] {
        cluster.submit(Command::ChangeCertificates { change: Box::new(change) });
    }
}
