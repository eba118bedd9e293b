//! Reports why the edges' DNS records cannot be kept up to date.

use super::Input;
use crate::{Findings, Fix, Kind, Problem, Subject};

pub(super) fn check(Input { state, seen, .. }: Input<'_>, found: &mut Findings) {
    if let Some(error) = &seen.edge_dns_error {
        let message = format!("the edges' DNS records cannot be updated: {error}");
        let problem = Problem::new(Kind::EdgeDnsFailing, Subject::Cluster, message)
            .fix(Fix::manual("to replace the credentials, run `ekiden cluster settings set --edge-dns PROVIDER` again"))
            .fix(Fix::manual("until then, remove dead edges from your DNS records yourself"));
        found.add(problem);
    }
    if state.node_defaults().edge_dns.provider.is_none() {
        return;
    }
    for (node, _) in cluster::edge_dns::edges(state).filter(|(_, addresses)| addresses.is_empty()) {
        let id = node.id();
        let message = format!("the edge on {id} cannot enter or leave DNS, because its public address is unknown");
        let fix = Fix::manual(format!("run `ekiden cluster settings set --edge-address {id}=ADDRESS`"));
        found.add(Problem::new(Kind::EdgeDnsFailing, id, message).fix(fix));
    }
}
