//! Chooses the server that an agent dials next.
//!
//! The agent tries servers in turn until it finds the leader. A follower redirects it to the leader. If the leader is
//! unreachable, the agent asks that follower to relay the session, so reaching any server is enough. A server that just
//! timed out is skipped, because the agent must reconnect before its heartbeat timeout.
//!
//! The cluster sends the server list whenever it changes. The configured addresses are the fallback.

use model::protocol::HeartbeatTiming;
use std::collections::BTreeSet;

/// Delay after the first failed attempt. Doubles up to the maximum in `HeartbeatTiming`.
const RETRY_MS: u64 = 100;

/// Delay after a rejection, which only an operator can fix. It is shorter than the time the leader waits for a previous
/// agent process to reconnect ([`cluster::liveness::claims`]), so the original wins when two agents were rejected as clones.
const REJECTED_RETRY_MS: u64 = 2_000;

/// A session that lasts this long resets the failure count.
pub const STABLE_SESSION_MS: u64 = 2_000;

/// How often a relayed agent checks whether it can reach the leader directly.
pub const RELAY_RECHECK_MS: u64 = 60_000;

/// Chooses the server to dial.
#[derive(Clone, Debug)]
pub struct Dialer {
    /// Addresses configured by the operator.
    configured: Vec<String>,
    /// All candidate servers.
    servers: Vec<Server>,
    turn: usize,
    /// Overrides the round-robin order for the next attempt.
    next: Option<DialAttempt>,
    /// Servers that just timed out or were unreachable. An entry is cleared when the server responds or another session
    /// is established.
    unresponsive: BTreeSet<String>,
    /// The delay still owed after a server responded without leading to the leader, in milliseconds.
    pause_left_ms: Option<u64>,
    /// Consecutive sessions that the agent abandoned immediately.
    n_abandoned: u32,
    failures: u32,
    timing: HeartbeatTiming,
    random: u64,
}

/// A candidate server.
#[derive(Clone, Debug)]
struct Server {
    address: String,
    /// Whether it is in the last known server list.
    is_member: bool,
    /// Skip its next turn: it just timed out, or it is not a member and did not respond.
    skip_once: bool,
    /// It did not respond to the last attempt.
    was_unavailable: bool,
}

impl Server {
    fn new(address: &str, is_member: bool) -> Self {
        Self { address: address.to_owned(), is_member, skip_once: !is_member, was_unavailable: false }
    }
}

/// A connection attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DialAttempt {
    /// The address to dial, as `host:port`.
    pub server: String,
    /// The unreachable leader. If set, `server` is asked to relay the session to the current leader.
    pub relay_for: Option<String>,
    /// The server that redirected the agent here.
    redirected_by: Option<String>,
}

impl DialAttempt {
    /// Records that the dialed server is the leader, so the session is direct even if a relay was requested.
    pub fn mark_direct(&mut self) {
        self.relay_for = None;
    }
}

/// The outcome of a connection attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DialOutcome {
    /// The session was established and later closed, possibly with the next leader's address.
    Closed(Option<String>),
    /// The session was established and later timed out.
    TimedOut,
    /// The session was established and the agent abandoned it.
    Abandoned,
    /// The server was unreachable or did not respond.
    Unreachable,
    /// The server is not the leader. Contains the leader's address, if known.
    NotLeader(Option<String>),
    /// The server rejected the agent.
    Rejected,
}

impl Dialer {
    /// Creates a dialer. `servers` must not be empty. Use a different `seed` for each agent so that they do not dial in
    /// lockstep.
    pub fn new(servers: Vec<String>, seed: u64) -> Self {
        let all = servers.iter().map(|it| Server::new(it, true)).collect();
        let (configured, timing) = (servers, HeartbeatTiming::INITIAL);
        let mut it = Self {
            configured,
            servers: all,
            turn: 0,
            next: None,
            unresponsive: BTreeSet::new(),
            pause_left_ms: None,
            n_abandoned: 0,
            failures: 0,
            timing,
            random: seed | 1,
        };
        it.turn = it.random_below(it.servers.len() as u64) as usize;
        it
    }

    /// Updates the server list from the cluster. An empty list is ignored.
    pub fn set_servers(&mut self, members: &[String]) {
        if members.is_empty() {
            return;
        }
        let others = self.configured.iter().filter(|it| !members.contains(it));
        let all = members.iter().map(|it| (it, true)).chain(others.map(|it| (it, false)));
        let server = |(address, is_member): (&String, bool)| {
            let known = self.servers.iter().find(|it| it.address == *address && it.is_member == is_member);
            known.cloned().unwrap_or_else(|| Server::new(address, is_member))
        };
        self.servers = all.map(server).collect();
    }

    /// Returns the number of candidate servers.
    pub fn n_servers(&self) -> usize {
        self.servers.len()
    }

    /// Adopts the cluster's timing settings.
    pub fn set_timing(&mut self, pace: HeartbeatTiming) {
        self.timing = pace;
    }

    /// Returns the timing settings.
    pub const fn timing(&self) -> HeartbeatTiming {
        self.timing
    }

    /// Returns the number of consecutive failed attempts.
    pub const fn failures(&self) -> u32 {
        self.failures
    }

    /// Returns the next attempt to make.
    pub fn next_attempt(&mut self) -> DialAttempt {
        self.next.take().unwrap_or_else(|| {
            loop {
                self.turn = (self.turn + 1) % self.servers.len();
                let server = &mut self.servers[self.turn];
                if !std::mem::take(&mut server.skip_once) {
                    return DialAttempt { server: server.address.clone(), relay_for: None, redirected_by: None };
                }
            }
        })
    }

    /// Records the outcome of an attempt that took `took_ms`. Returns the delay before the next one in milliseconds.
    pub fn record_outcome(&mut self, call: &DialAttempt, ended: DialOutcome, took_ms: u64) -> u64 {
        let pause_left_ms = self.pause_left_ms.take();
        let is_away = matches!(ended, DialOutcome::TimedOut | DialOutcome::Unreachable);
        self.servers.iter_mut().filter(|it| it.address == call.server).for_each(|it| it.was_unavailable = is_away);
        self.unresponsive.remove(&call.server);
        match ended {
            DialOutcome::Closed(leader) => {
                self.reset();
                self.next = leader.map(|server| DialAttempt { server, relay_for: None, redirected_by: None });
                return self.jitter(RETRY_MS);
            }
            DialOutcome::Abandoned => {
                let n_spurned = if took_ms <= STABLE_SESSION_MS { self.n_abandoned.saturating_add(1) } else { 0 };
                // One abandoned session may be a deposed leader. More indicate a problem that needs an operator.
                let ended = if n_spurned > 1 { DialOutcome::Rejected } else { DialOutcome::Closed(None) };
                let pause_ms = self.record_outcome(call, ended, took_ms);
                self.n_abandoned = n_spurned;
                return pause_ms;
            }
            DialOutcome::TimedOut => {
                self.reset();
                // The leader may be reachable again, and the relay's connectivity may be worse than the agent's.
                let stood_in_for = call.relay_for.clone();
                self.next = stood_in_for.map(|server| DialAttempt { server, relay_for: None, redirected_by: None });
                // Never skip the only server.
                if self.servers.len() > 1 {
                    self.servers.iter_mut().filter(|it| it.address == call.server).for_each(|it| it.skip_once = true);
                    self.unresponsive.insert(call.server.clone());
                }
                return 0;
            }
            DialOutcome::Rejected => {
                self.failures = self.failures.saturating_add(1);
                return self.jitter(REJECTED_RETRY_MS);
            }
            DialOutcome::Unreachable => {
                let others = self.servers.iter_mut().filter(|it| !it.is_member && it.address == call.server);
                others.for_each(|it| it.skip_once = true);
                self.unresponsive.insert(call.server.clone());
                if let Some(follower) = &call.redirected_by {
                    let relay_for = Some(call.server.clone());
                    self.next = Some(DialAttempt { server: follower.clone(), relay_for, redirected_by: None });
                    return 0;
                }
                // One delay between two responding servers is enough, and time spent on a timeout counts toward it.
                if let Some(left_ms) = pause_left_ms {
                    return left_ms.saturating_sub(took_ms);
                }
            }
            // A second redirect means that the servers disagree on the leader. Or the server cannot relay.
            DialOutcome::NotLeader(Some(leader))
                if call.redirected_by.is_some() || call.relay_for.as_ref() == Some(&leader) => {}
            DialOutcome::NotLeader(Some(leader)) if self.unresponsive.remove(&leader) => {
                self.next =
                    Some(DialAttempt { server: call.server.clone(), relay_for: Some(leader), redirected_by: None });
                return 0;
            }
            DialOutcome::NotLeader(Some(leader)) => {
                self.next =
                    Some(DialAttempt { server: leader, relay_for: None, redirected_by: Some(call.server.clone()) });
                return 0;
            }
            DialOutcome::NotLeader(None) => {}
        }
        let pause = RETRY_MS.saturating_mul(1 << self.failures.min(10)).min(self.timing.pause_max_ms);
        self.failures = self.failures.saturating_add(1);
        let pause = self.jitter(pause);
        if is_away {
            return pause;
        }
        // A configured address may be an alias of an unavailable server.
        let put_off = if self.next_in_turn().is_some_and(|it| it.was_unavailable || !it.is_member) { pause } else { 0 };
        self.pause_left_ms = Some(put_off);
        pause - put_off
    }

    fn next_in_turn(&self) -> Option<&Server> {
        self.servers.iter().cycle().skip(self.turn + 1).take(self.servers.len()).find(|it| !it.skip_once)
    }

    /// Resets the failure history, which is stale after a session of unknown length.
    fn reset(&mut self) {
        (self.failures, self.n_abandoned) = (0, 0);
        self.unresponsive.clear();
        self.servers.iter_mut().for_each(|it| it.skip_once = !it.is_member);
    }

    /// Returns a random duration between `ms / 2` and `ms`.
    fn jitter(&mut self, ms: u64) -> u64 {
        ms - self.random_below(ms / 2 + 1)
    }

    /// Returns a random number below `n`, or 0 if `n` is 0.
    fn random_below(&mut self, n: u64) -> u64 {
        // xorshift64 (G. Marsaglia, 2003).
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        if n == 0 { 0 } else { self.random % n }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::protocol::SLACK_MS;

    fn dialer() -> Dialer {
        Dialer::new(["a", "b", "c"].map(str::to_owned).to_vec(), 7)
    }

    /// Dials until a session is established, with only the servers in `reached` reachable. Returns the attempts and
    /// their total duration.
    fn find(dialer: &mut Dialer, reached: &[&str], leader: &str) -> (Vec<DialAttempt>, u64) {
        let (mut calls, mut took_ms) = (Vec::new(), 0);
        while calls.len() < 20 {
            let call = dialer.next_attempt();
            calls.push(call.clone());
            let (ended, waited_ms) = if !reached.contains(&call.server.as_str()) {
                (DialOutcome::Unreachable, dialer.timing().connect_ms)
            } else if call.server == leader || call.relay_for.is_some() {
                return (calls, took_ms);
            } else {
                (DialOutcome::NotLeader(Some(leader.to_owned())), 0)
            };
            took_ms += waited_ms + dialer.record_outcome(&call, ended, waited_ms);
        }
        panic!("no session after {calls:?}");
    }

    #[test]
    fn finds_leader_in_time_through_any_server() {
        for loss_after_ms in [2_000, 5_000, 10_000, 60_000] {
            for (seed, leader) in (0..50).zip(["a", "b", "c"].iter().cycle()) {
                for reached in [&["a", "b", "c"][..], &["a", "b"], &["b", "c"], &["a", "c"], &["a"], &["b"], &["c"]] {
                    let mut dialer = Dialer::new(["a", "b", "c"].map(str::to_owned).to_vec(), seed);
                    dialer.set_timing(HeartbeatTiming::of(loss_after_ms));
                    let (calls, took_ms) = find(&mut dialer, reached, leader);
                    let pace = dialer.timing();
                    let direct = reached.contains(leader);
                    assert_eq!(calls.last().is_some_and(|it| it.relay_for.is_some()), !direct, "{calls:?}");
                    if reached.len() > 1 {
                        assert!(took_ms <= 2 * pace.connect_ms + pace.pause_max_ms, "{took_ms} ms: {calls:?}");
                    }
                    assert!(
                        took_ms + pace.idle_timeout_ms + pace.alive_every_ms < loss_after_ms,
                        "{took_ms}: {calls:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn skips_server_that_just_timed_out() {
        for (seed, leader) in (0..50).zip(["a", "b", "c"].iter().cycle()) {
            for other in ["a", "b", "c"].iter().filter(|it| *it != leader) {
                let mut dialer = Dialer::new(["a", "b", "c"].map(str::to_owned).to_vec(), seed);
                let (calls, _) = find(&mut dialer, &["a", "b", "c"], leader);
                assert_eq!(
                    dialer.record_outcome(calls.last().expect("a successful attempt"), DialOutcome::TimedOut, 0),
                    0
                );
                let (calls, took_ms) = find(&mut dialer, &[other], leader);
                assert!(
                    took_ms <= dialer.timing().connect_ms + RETRY_MS,
                    "{took_ms} ms spent on an unavailable server: {calls:?}"
                );
                let last = calls.last().expect("a successful attempt");
                assert_eq!(last.relay_for.as_deref(), Some(*leader), "{calls:?}");
                // The leader is reachable again.
                dialer.record_outcome(last, DialOutcome::Closed(last.relay_for.clone()), 0);
                let call = dialer.next_attempt();
                assert_eq!((call.server.as_str(), call.relay_for), (*leader, None));
            }
        }
    }

    #[test]
    fn tries_leader_first_after_relay_times_out() {
        let mut dialer = dialer();
        let (calls, _) = find(&mut dialer, &["b"], "a");
        let relayed = calls.last().expect("a successful attempt");
        assert_eq!((&*relayed.server, relayed.relay_for.as_deref()), ("b", Some("a")));
        assert_eq!(dialer.record_outcome(relayed, DialOutcome::TimedOut, 0), 0);
        let (calls, took_ms) = find(&mut dialer.clone(), &["a"], "a");
        assert_eq!((calls.len(), took_ms), (1, 0), "{calls:?}");
        // The leader is still down, and is tried only once.
        let (calls, took_ms) = find(&mut dialer, &["c"], "a");
        assert!(took_ms <= dialer.timing().connect_ms + RETRY_MS, "{took_ms} ms: {calls:?}");
        assert_eq!(calls.last().map(|it| (&*it.server, it.relay_for.as_deref())), Some(("c", Some("a"))));
    }

    #[test]
    fn finds_new_leader_quickly_without_relay() {
        let pace = HeartbeatTiming::of(4_000);
        for (seed, elected_ms) in (0..).zip((0..8_000).step_by(7)) {
            let mut dialer = Dialer::new(["a", "b", "c"].map(str::to_owned).to_vec(), seed);
            dialer.set_timing(pace);
            // The successor was down when the session with the old leader began.
            let (calls, _) = find(&mut dialer, &["a", "c"], "a");
            let mut now_ms =
                dialer.record_outcome(calls.last().expect("a successful attempt"), DialOutcome::TimedOut, 0);
            loop {
                let call = dialer.next_attempt();
                assert_eq!(call.relay_for, None, "seed {seed}");
                let ended = match call.server.as_str() {
                    "a" => DialOutcome::Unreachable,
                    _ if now_ms < elected_ms => DialOutcome::NotLeader(None),
                    "b" => break,
                    _ => DialOutcome::NotLeader(Some("b".to_owned())),
                };
                let took_ms = if ended == DialOutcome::Unreachable { pace.connect_ms } else { 0 };
                now_ms += took_ms + dialer.record_outcome(&call, ended, took_ms);
            }
            assert!(now_ms - elected_ms <= pace.reconnect_ms() - SLACK_MS, "at {now_ms} for {elected_ms}");
        }
    }

    #[test]
    fn finds_new_leader_after_failed_relay_and_with_aliases() {
        let (pace, members) = (HeartbeatTiming::of(4_000), ["b", "a", "c"].map(str::to_owned));
        for (seed, elected_ms) in (0..).zip((0..8_000).step_by(7)) {
            let named = if seed % 2 == 0 { ["a", "b", "c"] } else { ["a.example", "b.example", "c.example"] };
            let mut dialer = Dialer::new(named.map(str::to_owned).to_vec(), seed);
            dialer.set_timing(pace);
            dialer.set_servers(&["a", "b", "c"].map(str::to_owned));
            let (calls, _) = find(&mut dialer, &["a", "b", "c"], "a");
            dialer.record_outcome(calls.last().expect("a successful attempt"), DialOutcome::TimedOut, 60_000);
            dialer.set_servers(&members);
            let follower = dialer.next_attempt();
            let mut now_ms = dialer.record_outcome(&follower, DialOutcome::NotLeader(Some("a".to_owned())), 0);
            loop {
                let call = dialer.next_attempt();
                let (ended, took_ms) = match call.server.as_str() {
                    "a" | "a.example" => (DialOutcome::Unreachable, pace.connect_ms),
                    _ if now_ms < elected_ms => (DialOutcome::NotLeader(None), 0),
                    _ => break,
                };
                now_ms += took_ms + dialer.record_outcome(&call, ended, took_ms);
            }
            assert!(now_ms - elected_ms <= pace.reconnect_ms() - SLACK_MS, "at {now_ms} for {elected_ms}");
        }
    }

    #[test]
    fn refused_connection_does_not_skip_backoff() {
        let mut dialer = dialer();
        let (mut n_asked, mut now_ms) = (0, 0);
        while n_asked < 100 {
            let call = dialer.next_attempt();
            let ended = if call.server == "a" { DialOutcome::Unreachable } else { DialOutcome::NotLeader(None) };
            n_asked += u64::from(call.server != "a");
            now_ms += dialer.record_outcome(&call, ended, 0);
        }
        assert!(now_ms >= n_asked * dialer.timing().pause_max_ms / 2, "{n_asked} times in {now_ms} ms");
    }

    #[test]
    fn session_is_direct_when_relay_becomes_leader() {
        let mut dialer = dialer();
        let mut call = find(&mut dialer, &["b"], "a").0.pop().expect("a successful attempt");
        call.mark_direct();
        dialer.record_outcome(&call, DialOutcome::TimedOut, 60_000);
        assert_eq!(dialer.next, None, "the previous leader must not be tried first");
    }

    #[test]
    fn repeatedly_abandoned_sessions_back_off_like_rejections() {
        let mut dialer = dialer();
        let mut waits_long = |ended, took_ms| {
            let call = dialer.next_attempt();
            dialer.record_outcome(&call, ended, took_ms) >= REJECTED_RETRY_MS / 2
        };
        assert!(!waits_long(DialOutcome::Abandoned, 10), "that leader may have been deposed");
        assert!(!waits_long(DialOutcome::NotLeader(Some("a".to_owned())), 1));
        assert!(waits_long(DialOutcome::Abandoned, 10));
        assert!(waits_long(DialOutcome::Abandoned, 10));
        assert!(!waits_long(DialOutcome::Abandoned, STABLE_SESSION_MS + 1), "that session was stable");
        assert!(!waits_long(DialOutcome::Abandoned, 10));
        assert!(!waits_long(DialOutcome::Closed(None), 10));
        assert!(!waits_long(DialOutcome::Abandoned, 10), "not in a row");
    }

    #[test]
    fn follows_redirect_from_relay_immediately() {
        let mut dialer = dialer();
        let (calls, _) = find(&mut dialer, &["b", "c"], "a");
        let relayed = calls.last().expect("a successful attempt");
        assert!(
            dialer.clone().record_outcome(relayed, DialOutcome::NotLeader(Some("a".to_owned())), 0) > 0,
            "it cannot relay"
        );
        assert_eq!(dialer.record_outcome(relayed, DialOutcome::NotLeader(Some("x".to_owned())), 0), 0);
        assert_eq!(dialer.next_attempt().server, "x");
    }

    #[test]
    fn new_session_clears_earlier_timeouts() {
        let mut dialer = dialer();
        let (calls, _) = find(&mut dialer, &["b"], "a");
        dialer.record_outcome(calls.last().expect("an attempt relayed by b"), DialOutcome::TimedOut, 0);
        let (calls, _) = find(&mut dialer, &["a"], "a");
        dialer.record_outcome(calls.last().expect("an attempt to the leader"), DialOutcome::TimedOut, 0);
        let next = BTreeSet::from([dialer.next_attempt().server, dialer.next_attempt().server]);
        assert_eq!(Vec::from_iter(next), ["b", "c"]);
    }

    #[test]
    fn redials_the_only_server() {
        let mut dialer = Dialer::new(vec!["a".to_owned()], 7);
        let call = dialer.next_attempt();
        dialer.record_outcome(&call, DialOutcome::TimedOut, 0);
        assert_eq!(dialer.next_attempt().server, "a");
    }

    #[test]
    fn finds_servers_missing_from_config() {
        let members = || ["x", "y", "z"].map(str::to_owned).to_vec();
        for (seed, leader) in (0..50).zip(["x", "y", "z"].iter().cycle()) {
            let mut dialer = Dialer::new(["a", "b", "c"].map(str::to_owned).to_vec(), seed);
            dialer.set_timing(HeartbeatTiming::of(10_000));
            dialer.set_servers(&members());
            let first = dialer.next_attempt();
            dialer.record_outcome(&first, DialOutcome::Closed(None), 0);
            dialer.set_servers(&members());
            let (calls, took_ms) = find(&mut dialer, &["x", "y", "z"], leader);
            assert!(calls.iter().all(|it| members().contains(&it.server)), "{calls:?}");
            assert!(took_ms < dialer.timing().connect_ms, "{took_ms} ms: {calls:?}");
            // The server list from the cluster is now stale.
            let (calls, _) = find(&mut dialer, &["a", "b", "c"], "b");
            assert_eq!(calls.last().map(|it| it.server.as_str()), Some("b"), "{calls:?}");
        }
    }

    #[test]
    fn follows_one_redirect_but_not_a_chain() {
        let mut dialer = dialer();
        let first = dialer.next_attempt();
        assert_eq!(dialer.record_outcome(&first, DialOutcome::NotLeader(Some("x".to_owned())), 0), 0);
        let named = dialer.next_attempt();
        assert_eq!(named.server, "x");
        assert!(
            dialer.record_outcome(&named, DialOutcome::NotLeader(Some(first.server.clone())), 0) > 0,
            "two servers redirect to each other"
        );
        assert_ne!(dialer.next_attempt().server, "x");
    }

    #[test]
    fn backs_off_to_maximum_and_rotates_servers() {
        let mut dialer = dialer();
        let mut seen = BTreeSet::new();
        let mut last = 0;
        for _ in 0..12 {
            let call = dialer.next_attempt();
            seen.insert(call.server.clone());
            last = dialer.record_outcome(&call, DialOutcome::NotLeader(None), 0);
            assert!(last <= dialer.timing().pause_max_ms);
        }
        assert_eq!(seen.len(), 3);
        assert!(last >= dialer.timing().pause_max_ms / 2);
        let call = dialer.next_attempt();
        assert!(
            dialer.record_outcome(&call, DialOutcome::Closed(None), 0) <= RETRY_MS,
            "a successful session resets the backoff"
        );
        let call = dialer.next_attempt();
        dialer.record_outcome(&call, DialOutcome::Closed(Some("x".to_owned())), 0);
        assert_eq!(dialer.next_attempt().server, "x", "a deposed leader names its successor");
    }
}
