//! Checks that nodes can write to their snapshot stores, and still read their earlier ones.

use super::Input;
use crate::{Action, Findings, Fix, Kind, Problem, Severity, Subject};
use cluster::State;
use model::protocol::StoreReport;
use model::{Node, NodeId};

/// Two missed tests.
const REPORT_AGE_S_MAX: u64 = 30 * 60;

const KINDS: [Kind; 2] = [Kind::StoreUnwritable, Kind::EarlierStoreUnread];

/// Returns whether a node's store is tested periodically. Requests cost money, so other nodes are tested only on demand.
pub fn needs_store_test(state: &State, node: &Node) -> bool {
    state.node_defaults().store.is_some() && !node.reservations.is_empty() && !node.is_lost()
}

pub(super) fn check(Input { state, seen, now }: Input<'_>, found: &mut Findings) {
    let has_cluster_store = state.node_defaults().store.is_some();
    for node in state.nodes().filter(|node| !node.is_lost()) {
        let id = node.id();
        match seen.stores.get(id).and_then(|report| report.fresh(now, REPORT_AGE_S_MAX)) {
            Some(Ok(report)) => judge(id, report, has_cluster_store && !report.is_override, found),
            Some(Err(reason)) if has_cluster_store => {
                found.not_checked(&KINDS, id, format!("node {id} did not test its snapshot store: {reason}"));
            }
            None if needs_store_test(state, node) => {
                found.not_checked(&KINDS, Subject::Cluster, format!("node {id} has not tested its snapshot store yet"));
            }
            Some(Err(_)) | None => {}
        }
    }
}

/// A shared store that fails is one problem, however many nodes use it.
fn judge(node: &NodeId, report: &StoreReport, is_shared: bool, found: &mut Findings) {
    let subject = if is_shared { Subject::Cluster } else { node.into() };
    let problem = |kind, what: &str| Problem::new(kind, subject.clone(), format!("node {node}: {what}"));
    let settings = || Action::Inspect("ekiden cluster settings show".to_owned());
    if let Some(error) = &report.write_error {
        let lead = "backups fail; check the store and its credentials in";
        let fix =
            if report.is_override { Fix::manual(format!("{lead} agent.toml")) } else { Fix::run(lead, settings()) };
        found.add(problem(Kind::StoreUnwritable, error).fix(fix).caused_by(Kind::StoreReadOnly, node));
    }
    for limitation in &report.limitations {
        let fix = Fix::manual("use a service that implements this part of S3");
        found.add(problem(Kind::StoreUnwritable, limitation).severity(Severity::Warning).fix(fix));
    }
    for error in &report.read_errors {
        let fix = Fix::run("its snapshots cannot be restored until you repair the access; see", settings());
        found.add(problem(Kind::EarlierStoreUnread, error).fix(fix));
    }
    for url in &report.unlisted {
        let fix = Fix::manual(format!(
            "to restore from it, set it again with `ekiden cluster settings set --snapshot-store`; otherwise run \
             `ekiden cluster settings set --forget-store {url}`"
        ));
        let what = format!("it no longer reads {url}, which may hold its snapshots");
        found.add(problem(Kind::EarlierStoreUnread, &what).fix(fix));
    }
}
