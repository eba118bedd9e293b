//! Tracks each agent's routes to the leader, which decide whether marking its node lost is justified.

use super::network::Host;
use super::world::World;
use std::collections::BTreeMap;

impl World {
    /// Updates the agent's routes to the leader and the time that each became usable.
    pub(super) fn update_routes(&mut self, n: usize) {
        let now = self.now;
        let runs = |it: &u64| self.servers[it].process.is_some() && self.servers[it].paused_until <= now;
        let options = self.servers.iter().filter_map(|(id, it)| {
            let life = it.process.as_ref().filter(|it| it.leader.is_some() && it.member.status().leading)?;
            Some((life.member.status().term, *id))
        });
        let leader = options.max().filter(|it| runs(&it.1));
        let linked = |a: Host, b: Host| !self.network.is_cut(a, b) && !self.network.is_cut(b, a);
        let node = Host::Node(n);
        let is_taken = self.nodes[n].copied_until.max(self.nodes[n].expired_until) <= now;
        let Some((term, leading)) = leader.filter(|_| is_taken) else {
            (self.nodes[n].routes, self.nodes[n].unaffected_since) = (BTreeMap::new(), now);
            return;
        };
        let knows =
            |it: &u64| self.servers[it].process.as_ref().is_some_and(|it| it.member.status().leader == Some(leading));
        let members: Vec<u64> = self.servers.keys().copied().collect();
        let open = |it: &u64| {
            let way = linked(node, Host::Member(*it)) && linked(Host::Member(*it), Host::Member(leading));
            way && runs(it) && knows(it)
        };
        let ways: Vec<u64> = members.iter().copied().filter(open).collect();
        // No fault affects the agent, apart from at most one unavailable server.
        let standing = |it: &u64| self.servers[it].process.is_some() && !runs(it);
        let well = ways.contains(&leading) && ways.len() + 1 >= members.len() && !members.iter().any(standing);
        let before = std::mem::take(&mut self.nodes[n].routes);
        // An agent that cannot reach the leader directly uses a relay, and must search again when that relay
        // disappears. In long runs, relays may have been usable long before the agent needed one, so losing the direct
        // route also restarts the search.
        let is_needed = |it: u64| it != leading || self.options.time_scale.factor > 1;
        let is_gone = |it: &(u64, u64)| it.0 == term && is_needed(it.1) && !ways.contains(&it.1);
        let closed = !ways.contains(&leading) && before.keys().any(is_gone);
        let since = |way: u64| before.get(&(term, way)).copied().filter(|_| !closed).unwrap_or(now);
        self.nodes[n].routes = ways.into_iter().map(|it| ((term, it), since(it))).collect();
        if !well {
            self.nodes[n].unaffected_since = now;
        }
    }
}
