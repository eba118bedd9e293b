//! Probes other gateways and judges the requests. It also runs without a leader, so a new one gets complete results.

use crate::proxy::{Proxy, Reachability};
use model::outcomes::GatewayOutcomes;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_INTERVAL: Duration = Duration::from_secs(4);

/// Keeps `results` current until dropped. They are `None` until the first round of probes has ended.
pub(super) async fn observe(proxy: Proxy, results: watch::Sender<Option<GatewayOutcomes>>) {
    tokio::join!(probe_gateways(&proxy, &results), judge_requests(&proxy, &results));
}

async fn probe_gateways(proxy: &Proxy, results: &watch::Sender<Option<GatewayOutcomes>>) {
    let mut reachability = Reachability::default();
    loop {
        let Some(ports) = proxy.probe_gateways(&mut reachability).await else {
            sleep(PROBE_INTERVAL / 10).await;
            continue;
        };
        results.send_modify(|outcomes| outcomes.get_or_insert_default().ports = ports);
        sleep(PROBE_INTERVAL).await;
    }
}

async fn judge_requests(proxy: &Proxy, results: &watch::Sender<Option<GatewayOutcomes>>) {
    loop {
        sleep(SAMPLE_INTERVAL).await;
        // The nominal period keeps a pause of this process from counting against the apps.
        let requests = proxy.failing_requests(SAMPLE_INTERVAL);
        results.send_modify(|outcomes| {
            if let Some(outcomes) = outcomes {
                outcomes.requests = requests;
            }
        });
    }
}
