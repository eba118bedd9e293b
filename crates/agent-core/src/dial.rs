//! Which member an agent dials next.
//!
//! It asks one member after the other until one leads. A member that does not lead says who does; if that one cannot
//! be reached from here, the member that named it is asked to pass the session on: to reach any member is enough.
//! Who has just fallen silent is not dialled to find that out once more: a node may not be silent for long.
//!
//! Who the members are the cluster says, whenever it changes. Whom the operator has named is asked when none of them answers.

use model::protocol::Pace;
use std::collections::BTreeSet;

/// The pause after a first failed attempt, milliseconds; doubles up to the pace's longest.
const AGAIN_MS: u64 = 100;

/// The pause after a refusal, which only an operator can end, milliseconds. Less than a leader waits for a life that may
/// come back ([`cluster::liveness::claims`]): of two that were refused for being copies, the one that was there comes first.
const AFTER_REFUSAL_MS: u64 = 2_000;

/// A session of this length says that what went wrong before is over, milliseconds.
pub const GOOD_FOR_MS: u64 = 2_000;

/// An agent whose session another member passes on looks so often whether it can reach the leader itself, milliseconds.
pub const DETOUR_MS: u64 = 60_000;

/// Chooses whom to dial.
#[derive(Clone, Debug)]
pub struct Dialer {
    /// By the operator.
    named: Vec<String>,
    /// All that may be members.
    servers: Vec<Server>,
    turn: usize,
    /// Who comes next, out of turn.
    next: Option<Call>,
    /// Who was not there just now: nothing came any more over their lines, or they could not be reached. Until they
    /// answer, or another line stands.
    silent: BTreeSet<String>,
    /// The last one who was asked answered, and led to no leader: what is left of the pause until the next one that
    /// answers is asked, milliseconds.
    pause_left_ms: Option<u64>,
    /// Sessions in a row that the agent gave up at once.
    n_spurned: u32,
    failures: u32,
    pace: Pace,
    random: u64,
}

/// Who may be a member.
#[derive(Clone, Debug)]
struct Server {
    address: String,
    /// As far as is known.
    is_member: bool,
    /// It has just fallen silent, or is none and did not answer: it is left out when its turn comes, once.
    rests: bool,
    /// Nothing came from it the last time.
    was_away: bool,
}

impl Server {
    fn new(address: &str, is_member: bool) -> Self {
        Self { address: address.to_owned(), is_member, rests: !is_member, was_away: false }
    }
}

/// One attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// Whom to dial, `host:port`.
    pub server: String,
    /// The leader that cannot be reached from here: this one is asked to pass the session on to whoever leads.
    pub instead_of: Option<String>,
    /// Who said that this one leads.
    named_by: Option<String>,
}

impl Call {
    /// The one who was dialled leads itself, perhaps since this very moment: the line is no detour, whatever was asked for.
    pub fn met_leader(&mut self) {
        self.instead_of = None;
    }
}

/// How an attempt ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// It took the agent in, and the session ended later, perhaps with the name of the next leader.
    Served(Option<String>),
    /// It took the agent in, and later nothing came over the line any more.
    Silent,
    /// It took the agent in, and the agent would not go on with it.
    GivenUp,
    /// It could not be reached, or did not answer.
    Unreachable,
    /// It does not lead; this one does, if it knows.
    Elsewhere(Option<String>),
    /// It will not have this agent.
    Refused,
}

impl Dialer {
    /// One for these members, of which there is at least one. `seed` differs from agent to agent: agents of one
    /// machine room do not dial in step.
    pub fn new(servers: Vec<String>, seed: u64) -> Self {
        let all = servers.iter().map(|it| Server::new(it, true)).collect();
        let (named, pace) = (servers, Pace::UNTOLD);
        let mut it = Self {
            named,
            servers: all,
            turn: 0,
            next: None,
            silent: BTreeSet::new(),
            pause_left_ms: None,
            n_spurned: 0,
            failures: 0,
            pace,
            random: seed | 1,
        };
        it.turn = it.roll(it.servers.len() as u64) as usize;
        it
    }

    /// Takes note of where the members are, as the cluster says; without any it says nothing.
    pub fn know(&mut self, members: &[String]) {
        if members.is_empty() {
            return;
        }
        let others = self.named.iter().filter(|it| !members.contains(it));
        let all = members.iter().map(|it| (it, true)).chain(others.map(|it| (it, false)));
        let server = |(address, is_member): (&String, bool)| {
            let known = self.servers.iter().find(|it| it.address == *address && it.is_member == is_member);
            known.cloned().unwrap_or_else(|| Server::new(address, is_member))
        };
        self.servers = all.map(server).collect();
    }

    /// How many may be members.
    pub fn n_servers(&self) -> usize {
        self.servers.len()
    }

    /// Takes the cluster's pace over.
    pub fn keep_pace(&mut self, pace: Pace) {
        self.pace = pace;
    }

    /// The pace to keep.
    pub const fn pace(&self) -> Pace {
        self.pace
    }

    /// How many attempts in a row led nowhere.
    pub const fn failures(&self) -> u32 {
        self.failures
    }

    /// Whom to dial now.
    pub fn call(&mut self) -> Call {
        self.next.take().unwrap_or_else(|| {
            loop {
                self.turn = (self.turn + 1) % self.servers.len();
                let server = &mut self.servers[self.turn];
                if !std::mem::take(&mut server.rests) {
                    return Call { server: server.address.clone(), instead_of: None, named_by: None };
                }
            }
        })
    }

    /// Takes note of how an attempt ended, `took_ms` after it began; returns the pause before the next one, milliseconds.
    pub fn ended(&mut self, call: &Call, ended: Ended, took_ms: u64) -> u64 {
        let pause_left_ms = self.pause_left_ms.take();
        let is_away = matches!(ended, Ended::Silent | Ended::Unreachable);
        self.servers.iter_mut().filter(|it| it.address == call.server).for_each(|it| it.was_away = is_away);
        self.silent.remove(&call.server);
        match ended {
            Ended::Served(leader) => {
                self.begin_anew();
                self.next = leader.map(|server| Call { server, instead_of: None, named_by: None });
                return self.some_of(AGAIN_MS);
            }
            Ended::GivenUp => {
                let n_spurned = if took_ms <= GOOD_FOR_MS { self.n_spurned.saturating_add(1) } else { 0 };
                // One may be a leader that is deposed. More are a control plane that only an operator can mend.
                let ended = if n_spurned > 1 { Ended::Refused } else { Ended::Served(None) };
                let pause_ms = self.ended(call, ended, took_ms);
                self.n_spurned = n_spurned;
                return pause_ms;
            }
            Ended::Silent => {
                self.begin_anew();
                // The leader that it stood in for may be there again, and one that stands in for others be worse off than
                // this agent.
                let stood_in_for = call.instead_of.clone();
                self.next = stood_in_for.map(|server| Call { server, instead_of: None, named_by: None });
                // With the only one there is it is tried again.
                if self.servers.len() > 1 {
                    self.servers.iter_mut().filter(|it| it.address == call.server).for_each(|it| it.rests = true);
                    self.silent.insert(call.server.clone());
                }
                return 0;
            }
            Ended::Refused => {
                self.failures = self.failures.saturating_add(1);
                return self.some_of(AFTER_REFUSAL_MS);
            }
            Ended::Unreachable => {
                let others = self.servers.iter_mut().filter(|it| !it.is_member && it.address == call.server);
                others.for_each(|it| it.rests = true);
                self.silent.insert(call.server.clone());
                if let Some(follower) = &call.named_by {
                    let instead_of = Some(call.server.clone());
                    self.next = Some(Call { server: follower.clone(), instead_of, named_by: None });
                    return 0;
                }
                // One pause is enough between two who answer, and to wait in vain is a part of it.
                if let Some(left_ms) = pause_left_ms {
                    return left_ms.saturating_sub(took_ms);
                }
            }
            // It was named by one who was told so, and names another: they do not know yet. Or it cannot pass on.
            Ended::Elsewhere(Some(leader)) if call.named_by.is_some() || call.instead_of.as_ref() == Some(&leader) => {}
            Ended::Elsewhere(Some(leader)) if self.silent.remove(&leader) => {
                self.next = Some(Call { server: call.server.clone(), instead_of: Some(leader), named_by: None });
                return 0;
            }
            Ended::Elsewhere(Some(leader)) => {
                self.next = Some(Call { server: leader, instead_of: None, named_by: Some(call.server.clone()) });
                return 0;
            }
            Ended::Elsewhere(None) => {}
        }
        let pause = AGAIN_MS.saturating_mul(1 << self.failures.min(10)).min(self.pace.pause_max_ms);
        self.failures = self.failures.saturating_add(1);
        let pause = self.some_of(pause);
        if is_away {
            return pause;
        }
        // What the operator has named may be another name of one who is away.
        let put_off = if self.next_in_turn().is_some_and(|it| it.was_away || !it.is_member) { pause } else { 0 };
        self.pause_left_ms = Some(put_off);
        pause - put_off
    }

    fn next_in_turn(&self) -> Option<&Server> {
        self.servers.iter().cycle().skip(self.turn + 1).take(self.servers.len()).find(|it| !it.rests)
    }

    /// A line has stood, for who knows how long: how members were before says nothing any more.
    fn begin_anew(&mut self) {
        (self.failures, self.n_spurned) = (0, 0);
        self.silent.clear();
        self.servers.iter_mut().for_each(|it| it.rests = !it.is_member);
    }

    /// Half of it and more.
    fn some_of(&mut self, ms: u64) -> u64 {
        ms - self.roll(ms / 2 + 1)
    }

    /// A number below `n`, or 0.
    fn roll(&mut self, n: u64) -> u64 {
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

    /// Dials where only some members are reached, `leader` leads and a follower passes on to it; returns the calls
    /// until a session, and how long they took.
    fn find(dialer: &mut Dialer, reached: &[&str], leader: &str) -> (Vec<Call>, u64) {
        let (mut calls, mut took_ms) = (Vec::new(), 0);
        while calls.len() < 20 {
            let call = dialer.call();
            calls.push(call.clone());
            let (ended, waited_ms) = if !reached.contains(&call.server.as_str()) {
                (Ended::Unreachable, dialer.pace().connect_ms)
            } else if call.server == leader || call.instead_of.is_some() {
                return (calls, took_ms);
            } else {
                (Ended::Elsewhere(Some(leader.to_owned())), 0)
            };
            took_ms += waited_ms + dialer.ended(&call, ended, waited_ms);
        }
        panic!("no session after {calls:?}");
    }

    #[test]
    fn whoever_reaches_any_member_finds_the_leader_in_time() {
        for loss_after_ms in [2_000, 5_000, 10_000, 60_000] {
            for (seed, leader) in (0..50).zip(["a", "b", "c"].iter().cycle()) {
                for reached in [&["a", "b", "c"][..], &["a", "b"], &["b", "c"], &["a", "c"], &["a"], &["b"], &["c"]] {
                    let mut dialer = Dialer::new(["a", "b", "c"].map(str::to_owned).to_vec(), seed);
                    dialer.keep_pace(Pace::of(loss_after_ms));
                    let (calls, took_ms) = find(&mut dialer, reached, leader);
                    let pace = dialer.pace();
                    let direct = reached.contains(leader);
                    assert_eq!(calls.last().is_some_and(|it| it.instead_of.is_some()), !direct, "{calls:?}");
                    if reached.len() > 1 {
                        assert!(took_ms <= 2 * pace.connect_ms + pace.pause_max_ms, "{took_ms} ms: {calls:?}");
                    }
                    assert!(took_ms + pace.patience_ms + pace.alive_every_ms < loss_after_ms, "{took_ms}: {calls:?}");
                }
            }
        }
    }

    #[test]
    fn who_has_just_fallen_silent_is_not_waited_for_again() {
        for (seed, leader) in (0..50).zip(["a", "b", "c"].iter().cycle()) {
            for other in ["a", "b", "c"].iter().filter(|it| *it != leader) {
                let mut dialer = Dialer::new(["a", "b", "c"].map(str::to_owned).to_vec(), seed);
                let (calls, _) = find(&mut dialer, &["a", "b", "c"], leader);
                assert_eq!(dialer.ended(calls.last().expect("one that led somewhere"), Ended::Silent, 0), 0);
                let (calls, took_ms) = find(&mut dialer, &[other], leader);
                assert!(took_ms <= dialer.pace().connect_ms + AGAIN_MS, "{took_ms} ms for one that is away: {calls:?}");
                let last = calls.last().expect("one that led somewhere");
                assert_eq!(last.instead_of.as_deref(), Some(*leader), "{calls:?}");
                // It can be reached again.
                dialer.ended(last, Ended::Served(last.instead_of.clone()), 0);
                let call = dialer.call();
                assert_eq!((call.server.as_str(), call.instead_of), (*leader, None));
            }
        }
    }

    #[test]
    fn who_was_passed_on_and_hears_nothing_more_tries_the_leader_before_all_others() {
        let mut dialer = dialer();
        let (calls, _) = find(&mut dialer, &["b"], "a");
        let relayed = calls.last().expect("one that led somewhere");
        assert_eq!((&*relayed.server, relayed.instead_of.as_deref()), ("b", Some("a")));
        assert_eq!(dialer.ended(relayed, Ended::Silent, 0), 0);
        let (calls, took_ms) = find(&mut dialer.clone(), &["a"], "a");
        assert_eq!((calls.len(), took_ms), (1, 0), "{calls:?}");
        // It is still away: that was asked once.
        let (calls, took_ms) = find(&mut dialer, &["c"], "a");
        assert!(took_ms <= dialer.pace().connect_ms + AGAIN_MS, "{took_ms} ms: {calls:?}");
        assert_eq!(calls.last().map(|it| (&*it.server, it.instead_of.as_deref())), Some(("c", Some("a"))));
    }

    #[test]
    fn the_successor_of_a_dead_leader_is_found_soon_and_without_a_detour() {
        let pace = Pace::of(4_000);
        for (seed, elected_ms) in (0..).zip((0..8_000).step_by(7)) {
            let mut dialer = Dialer::new(["a", "b", "c"].map(str::to_owned).to_vec(), seed);
            dialer.keep_pace(pace);
            // The successor was away when the line to the leader began, long ago.
            let (calls, _) = find(&mut dialer, &["a", "c"], "a");
            let mut now_ms = dialer.ended(calls.last().expect("one that led somewhere"), Ended::Silent, 0);
            loop {
                let call = dialer.call();
                assert_eq!(call.instead_of, None, "seed {seed}");
                let ended = match call.server.as_str() {
                    "a" => Ended::Unreachable,
                    _ if now_ms < elected_ms => Ended::Elsewhere(None),
                    "b" => break,
                    _ => Ended::Elsewhere(Some("b".to_owned())),
                };
                let took_ms = if ended == Ended::Unreachable { pace.connect_ms } else { 0 };
                now_ms += took_ms + dialer.ended(&call, ended, took_ms);
            }
            assert!(now_ms - elected_ms <= pace.seek_ms() - SLACK_MS, "at {now_ms} for {elected_ms}");
        }
    }

    #[test]
    fn so_it_is_after_a_vain_detour_and_where_members_have_other_names_too() {
        let (pace, members) = (Pace::of(4_000), ["b", "a", "c"].map(str::to_owned));
        for (seed, elected_ms) in (0..).zip((0..8_000).step_by(7)) {
            let named = if seed % 2 == 0 { ["a", "b", "c"] } else { ["a.example", "b.example", "c.example"] };
            let mut dialer = Dialer::new(named.map(str::to_owned).to_vec(), seed);
            dialer.keep_pace(pace);
            dialer.know(&["a", "b", "c"].map(str::to_owned));
            let (calls, _) = find(&mut dialer, &["a", "b", "c"], "a");
            dialer.ended(calls.last().expect("one that led somewhere"), Ended::Silent, 60_000);
            dialer.know(&members);
            let follower = dialer.call();
            let mut now_ms = dialer.ended(&follower, Ended::Elsewhere(Some("a".to_owned())), 0);
            loop {
                let call = dialer.call();
                let (ended, took_ms) = match call.server.as_str() {
                    "a" | "a.example" => (Ended::Unreachable, pace.connect_ms),
                    _ if now_ms < elected_ms => (Ended::Elsewhere(None), 0),
                    _ => break,
                };
                now_ms += took_ms + dialer.ended(&call, ended, took_ms);
            }
            assert!(now_ms - elected_ms <= pace.seek_ms() - SLACK_MS, "at {now_ms} for {elected_ms}");
        }
    }

    #[test]
    fn a_member_that_refuses_connections_at_once_saves_the_others_no_pause() {
        let mut dialer = dialer();
        let (mut n_asked, mut now_ms) = (0, 0);
        while n_asked < 100 {
            let call = dialer.call();
            let ended = if call.server == "a" { Ended::Unreachable } else { Ended::Elsewhere(None) };
            n_asked += u64::from(call.server != "a");
            now_ms += dialer.ended(&call, ended, 0);
        }
        assert!(now_ms >= n_asked * dialer.pace().pause_max_ms / 2, "{n_asked} times in {now_ms} ms");
    }

    #[test]
    fn who_was_to_pass_a_session_on_and_leads_itself_stands_in_for_nobody() {
        let mut dialer = dialer();
        let mut call = find(&mut dialer, &["b"], "a").0.pop().expect("one that led somewhere");
        call.met_leader();
        dialer.ended(&call, Ended::Silent, 60_000);
        assert_eq!(dialer.next, None, "the leader before is not the first to be asked");
    }

    #[test]
    fn who_gives_up_one_session_after_the_other_comes_again_as_seldom_as_one_who_is_refused() {
        let mut dialer = dialer();
        let mut waits_long = |ended, took_ms| {
            let call = dialer.call();
            dialer.ended(&call, ended, took_ms) >= AFTER_REFUSAL_MS / 2
        };
        assert!(!waits_long(Ended::GivenUp, 10), "that leader may have been deposed");
        assert!(!waits_long(Ended::Elsewhere(Some("a".to_owned())), 1));
        assert!(waits_long(Ended::GivenUp, 10));
        assert!(waits_long(Ended::GivenUp, 10));
        assert!(!waits_long(Ended::GivenUp, GOOD_FOR_MS + 1), "that one was good for a while");
        assert!(!waits_long(Ended::GivenUp, 10));
        assert!(!waits_long(Ended::Served(None), 10));
        assert!(!waits_long(Ended::GivenUp, 10), "not in a row");
    }

    #[test]
    fn who_was_to_pass_a_session_on_and_names_another_leader_is_followed_at_once() {
        let mut dialer = dialer();
        let (calls, _) = find(&mut dialer, &["b", "c"], "a");
        let relayed = calls.last().expect("one that led somewhere");
        assert!(dialer.clone().ended(relayed, Ended::Elsewhere(Some("a".to_owned())), 0) > 0, "it cannot pass on");
        assert_eq!(dialer.ended(relayed, Ended::Elsewhere(Some("x".to_owned())), 0), 0);
        assert_eq!(dialer.call().server, "x");
    }

    #[test]
    fn who_fell_silent_before_the_last_line_is_not_passed_over() {
        let mut dialer = dialer();
        let (calls, _) = find(&mut dialer, &["b"], "a");
        dialer.ended(calls.last().expect("one that b passed on"), Ended::Silent, 0);
        let (calls, _) = find(&mut dialer, &["a"], "a");
        dialer.ended(calls.last().expect("one to the leader"), Ended::Silent, 0);
        let next = BTreeSet::from([dialer.call().server, dialer.call().server]);
        assert_eq!(Vec::from_iter(next), ["b", "c"]);
    }

    #[test]
    fn the_only_member_is_dialled_again() {
        let mut dialer = Dialer::new(vec!["a".to_owned()], 7);
        let call = dialer.call();
        dialer.ended(&call, Ended::Silent, 0);
        assert_eq!(dialer.call().server, "a");
    }

    #[test]
    fn an_agent_finds_members_that_all_came_after_its_configuration_was_written() {
        let members = || ["x", "y", "z"].map(str::to_owned).to_vec();
        for (seed, leader) in (0..50).zip(["x", "y", "z"].iter().cycle()) {
            let mut dialer = Dialer::new(["a", "b", "c"].map(str::to_owned).to_vec(), seed);
            dialer.keep_pace(Pace::of(10_000));
            dialer.know(&members());
            let first = dialer.call();
            dialer.ended(&first, Ended::Served(None), 0);
            dialer.know(&members());
            let (calls, took_ms) = find(&mut dialer, &["x", "y", "z"], leader);
            assert!(calls.iter().all(|it| members().contains(&it.server)), "{calls:?}");
            assert!(took_ms < dialer.pace().connect_ms, "{took_ms} ms: {calls:?}");
            // What it was told leads nowhere any more.
            let (calls, _) = find(&mut dialer, &["a", "b", "c"], "b");
            assert_eq!(calls.last().map(|it| it.server.as_str()), Some("b"), "{calls:?}");
        }
    }

    #[test]
    fn a_leader_that_was_named_is_dialled_at_once_and_a_storm_of_names_is_not_followed() {
        let mut dialer = dialer();
        let first = dialer.call();
        assert_eq!(dialer.ended(&first, Ended::Elsewhere(Some("x".to_owned())), 0), 0);
        let named = dialer.call();
        assert_eq!(named.server, "x");
        assert!(dialer.ended(&named, Ended::Elsewhere(Some(first.server.clone())), 0) > 0, "two that name each other");
        assert_ne!(dialer.call().server, "x");
    }

    #[test]
    fn pauses_grow_to_the_paces_longest_and_members_take_turns() {
        let mut dialer = dialer();
        let mut seen = BTreeSet::new();
        let mut last = 0;
        for _ in 0..12 {
            let call = dialer.call();
            seen.insert(call.server.clone());
            last = dialer.ended(&call, Ended::Elsewhere(None), 0);
            assert!(last <= dialer.pace().pause_max_ms);
        }
        assert_eq!(seen.len(), 3);
        assert!(last >= dialer.pace().pause_max_ms / 2);
        let call = dialer.call();
        assert!(dialer.ended(&call, Ended::Served(None), 0) <= AGAIN_MS, "what went well is not held against anybody");
        let call = dialer.call();
        dialer.ended(&call, Ended::Served(Some("x".to_owned())), 0);
        assert_eq!(dialer.call().server, "x", "a deposed leader knows who follows");
    }
}
