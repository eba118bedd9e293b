//! Decides how long a new table may wait for further changes.
//!
//! Every gateway's registration changes the table of all others. Sending each one separately would take millions of
//! messages when thousands of gateways start together.

use model::NodeId;
use model::gateway::{NodeEntry, Table};
use std::time::Duration;

/// About 20 times what the leader spends on one small update for one gateway.
const DELAY_PER_GATEWAY: Duration = Duration::from_micros(500);

const DELAY_MAX: Duration = Duration::from_secs(1);

/// Returns when `table` must replace `published`, or `None` if they are equal. Only new gateways wait, and until then
/// their nodes are reached as before.
pub(super) fn delay(published: &Table, table: &Table, n_gateways: usize) -> Option<Duration> {
    let mut changes = published.diff(table);
    if changes.is_empty() {
        return None;
    }
    let adds_gateway = |(id, entry): &(NodeId, Option<NodeEntry>)| {
        let without_gateway =
            entry.clone().map(|entry| NodeEntry { peer_port: None, public_ports: Vec::new(), ..entry });
        published.nodes.get(id) == without_gateway.as_ref()
    };
    let nodes = std::mem::take(&mut changes.nodes);
    let may_wait = changes.is_empty() && nodes.iter().all(adds_gateway);
    Some(if may_wait { DELAY_MAX.min(DELAY_PER_GATEWAY * n_gateways as u32) } else { Duration::ZERO })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::AppId;
    use std::sync::Arc;

    fn table(peer_port: Option<u16>, is_lost: bool) -> Table {
        let node = NodeEntry { peer_port, is_lost, ..NodeEntry::default() };
        Table { nodes: imbl::OrdMap::unit(NodeId::new("node"), node), ..Table::default() }
    }

    #[test]
    fn only_new_gateways_wait() {
        let (before, registered) = (table(None, false), table(Some(4801), false));
        assert_eq!(delay(&before, &before, 100), None);
        assert_eq!(delay(&before, &registered, 100), Some(Duration::from_millis(50)));
        assert_eq!(delay(&before, &registered, 10_000), Some(DELAY_MAX));

        let mut deployed = registered.clone();
        deployed.services.insert(AppId::parse("/web").unwrap(), Arc::default());
        for (published, table) in [
            (&before, &deployed),
            (&before, &table(Some(4801), true)),
            (&before, &Table::default()),
            (&Table::default(), &registered),
            (&registered, &before),
            (&registered, &table(Some(4802), false)),
        ] {
            assert_eq!(delay(published, table, 100), Some(Duration::ZERO), "{published:?} to {table:?}");
        }
    }
}
