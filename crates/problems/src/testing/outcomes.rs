//! Scenarios for the problems that probes find.

use super::{Recipe, Scenario};
use crate::Kind;
use cluster::Command;
use model::gateway::GatewayInfo;
use model::outcomes::{
    AgentOutcomes, DatabaseFailure, DiskFailure, DiskFault, GatewayOutcomes, PortFailure, Report, RequestFailure,
    RequestFault, StoreOutcome,
};
use model::{InstanceId, NodeId};
use std::sync::Arc;

const STORE: &str = "s3://backups/shop";

pub(super) const RECIPES: &[Recipe] = &[
    (Kind::VolumeDiskUnwritable, fill_disk),
    (Kind::VolumeUnwritable, fill_disk),
    (Kind::DatabaseRefusing, |cluster| {
        cluster.add_probed_database();
        cluster.refuse_connections();
    }),
    (Kind::DatabaseReadOnly, |cluster| {
        cluster.add_probed_database();
        let ((instance, node), reason) = (cluster.instance("/shop/db"), "transaction_read_only is on".to_owned());
        cluster.agent_outcomes(&node).databases = Some(vec![DatabaseFailure { instance, is_read_only: true, reason }]);
    }),
    (Kind::AppUnchecked, |cluster| {
        cluster.add_probed_database();
        cluster.gateway_outcomes(1);
        cluster.lose(&cluster.instance("/shop/db").1);
    }),
    (Kind::StoreUnreadable, |cluster| {
        let error = Some(format!("snapshot store {STORE} did not respond within 20 s"));
        for node in ["n1", "n2"].map(NodeId::new) {
            cluster.agent_outcomes(&node).store = Some(StoreOutcome { url: STORE.to_owned(), error: error.clone() });
        }
    }),
    (Kind::GatewaysUnreachable, |cluster| cluster.block_port(1, "n2", 4801)),
    (Kind::EdgePortClosed, |cluster| cluster.block_port(1, "n2", 443)),
    (Kind::RequestsFailing, |cluster| cluster.fail_requests(None, RequestFault::ErrorStatus)),
];

fn fill_disk(cluster: &mut Scenario) {
    cluster.add_probed_database();
    let (path, (_, node)) = ("/var/lib/ekiden/agent/volumes".to_owned(), cluster.instance("/shop/db"));
    cluster.agent_outcomes(&node).disks = Some(vec![DiskFailure { path, reservation: None, fault: DiskFault::Full }]);
}

impl Scenario {
    /// Lets the agent and the gateway with this ID report that nothing fails.
    pub(crate) fn pass_probes(&mut self, agent: u64) {
        let store = Some(StoreOutcome { url: STORE.to_owned(), error: None });
        let outcomes = Arc::new(AgentOutcomes { disks: Some(Vec::new()), databases: Some(Vec::new()), store });
        self.seen.outcomes.agents.insert(agent, Report { age_ms: 0, outcomes });
        self.seen.outcomes.gateways.insert(agent, Report::default());
    }

    /// Adds `/shop/db`, on which `/shop/web` depends.
    pub(crate) fn add_probed_database(&mut self) {
        self.put(Self::resident("/shop/db"));
        self.settle();
        let mut web = Self::spec("/shop/web", 2);
        web.policy.dependencies.extend([model::PathId::from(&self.app("/shop/db").id)]);
        self.put(web);
        self.settle();
        self.wait_s(60);
    }

    pub(crate) fn refuse_connections(&mut self) {
        let ((instance, node), reason) = (self.instance("/shop/db"), "sorry, too many clients already".to_owned());
        self.agent_outcomes(&node).databases = Some(vec![DatabaseFailure { instance, is_read_only: false, reason }]);
    }

    /// Lets the gateway with the agent ID `source` report a port of `target`.
    pub(crate) fn block_port(&mut self, source: u64, target: &str, port: u16) {
        let (node, reason) = (NodeId::new(target), "timed out".to_owned());
        self.gateway_outcomes(source).ports.push(PortFailure { node, port, is_public: port != 4801, reason });
    }

    /// Lets the gateway on `n1` report `/shop/web`, or one of its instances.
    pub(crate) fn fail_requests(&mut self, instance: Option<InstanceId>, fault: RequestFault) {
        let app = self.app("/shop/web").id.clone();
        let failure = RequestFailure { app, route: String::new(), instance, fault, percent: 100, quiet_ms: 0 };
        self.gateway_outcomes(1).requests.push(failure);
    }

    /// Returns a gateway's report. Every node has a connected gateway afterwards.
    pub(crate) fn gateway_outcomes(&mut self, source: u64) -> &mut GatewayOutcomes {
        for agent in 1..=self.state.n_nodes() as u64 {
            if self.seen.gateways.connected.insert(agent, Vec::new()).is_none() {
                let info = GatewayInfo { peer_port: 4801, ..GatewayInfo::default() };
                self.submit(Command::RegisterGateway { agent, info });
            }
        }
        Arc::make_mut(&mut self.seen.outcomes.gateways.entry(source).or_default().outcomes)
    }

    fn agent_outcomes(&mut self, node: &NodeId) -> &mut AgentOutcomes {
        let agent = self.state.node(node).expect("the node exists").description.agent;
        Arc::make_mut(&mut self.seen.outcomes.agents.entry(agent).or_default().outcomes)
    }
}
