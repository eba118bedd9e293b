//! Agent identity: renamed nodes and copied data directories.

use super::*;
use model::catalog::{Gone, Writer};

impl Desk {
    /// Connects as the agent process identified by `life`.
    fn dial_as(&mut self, node: NodeDescription, life: u64, taken_in: bool) -> LinkId {
        self.next_link += 1;
        assert!(self.sessions.open(self.next_link, PROTOCOL, false, Timestamp(self.clock)));
        let hello =
            FromAgent::Hello { protocol: PROTOCOL, cluster: None, node, life, taken_in, relay: false, opens: false };
        self.say(self.next_link, hello);
        self.next_link
    }

    fn is_refused(&mut self, link: LinkId) {
        let letters = self.letters(link);
        let Some(Letter::Say(ToAgent::Refused { reason })) = letters.first() else { panic!("{letters:?}") };
        assert!(reason.contains("was copied") && reason.contains("n1 (10.0.0.1)"), "{reason}");
        self.sessions.closed(link, Timestamp(self.clock));
    }
}

#[test]
fn renamed_node_heartbeats_count_before_registration() {
    let mut desk = Desk::new();
    let renamed = NodeDescription { id: NodeId::new("other"), ..node(1) };
    let link = desk.dial(renamed, false);
    assert_eq!(desk.heard(), ["n1"], "counted under the old name");
    desk.answer(&Answer::NotNow);
    desk.say(link, FromAgent::Alive);
    assert_eq!(desk.heard(), ["n1"]);
    desk.pass(1_000);
    desk.answer(&Answer::Done);
    assert!(matches!(desk.letters(link)[0], Letter::Say(ToAgent::Welcome { .. })));
    assert_eq!(desk.heard(), ["other"]);
}

#[test]
fn detects_copied_identity_after_leader_change() {
    let mut desk = Desk::new();
    let original = desk.dial_as(node(1), 10, true);
    desk.answer(&Answer::Done);
    assert!(matches!(desk.letters(original)[0], Letter::Say(ToAgent::Welcome { .. })));
    let copy = desk.dial_as(node(1), 11, false);
    assert_eq!(desk.letters(copy), elsewhere(None), "the original may have exited without disconnecting");
    desk.pass(1_000);
    desk.say(original, FromAgent::Alive);
    desk.letters(original);
    let copy = desk.dial_as(node(1), 11, false);
    desk.is_refused(copy);
    desk.is_refused(original);
    desk.apply(Command::Lose { node: NodeId::new("n1") });
    desk.sessions.follow(Some(2));
    desk.sessions.take_office(Timestamp(desk.clock));

    let copy = desk.dial_as(node(1), 11, false);
    assert_eq!(desk.letters(copy), elsewhere(None), "the original may be looking for the new leader");
    desk.pass(100);
    let original = desk.dial_as(node(1), 10, true);
    assert_eq!(desk.letters(original), elsewhere(None), "the copy was seen but may have exited");
    desk.pass(1_000);
    for life in [11, 10] {
        let link = desk.dial_as(node(1), life, life == 10);
        desk.is_refused(link);
    }
    // Stop the copy.
    for _ in 0..4 {
        desk.pass(5_000);
        let link = desk.dial_as(node(1), 10, true);
        desk.answer(&Answer::Done);
        if matches!(desk.letters(link)[0], Letter::Say(ToAgent::Welcome { .. })) {
            return;
        }
        desk.sessions.closed(link, Timestamp(desk.clock));
    }
    panic!("the remaining agent was not admitted");
}

#[test]
fn restarting_agent_is_not_treated_as_copy() {
    let mut desk = Desk::new();
    let link = desk.dial_as(node(1), 10, true);
    desk.answer(&Answer::Done);
    desk.letters(link);
    desk.sessions.closed(link, Timestamp(desk.clock));
    desk.heard();
    for life in 11..15 {
        desk.pass(500);
        let link = desk.dial_as(node(1), life, false);
        assert_eq!(desk.letters(link), elsewhere(None), "process {life}");
        assert_eq!(desk.heard(), ["n1"]);
        desk.sessions.closed(link, Timestamp(desk.clock));
    }
    desk.pass(15_000);
    let link = desk.dial_as(node(1), 14, false);
    desk.answer(&Answer::Done);
    assert!(matches!(desk.letters(link)[0], Letter::Say(ToAgent::Welcome { .. })));
}

#[test]
fn reports_consul_writers_that_left_the_cluster() {
    let mut desk = Desk::new();
    let link = desk.joined(1);
    let named = |it: &str| Writer::Named(NodeId::new(it));
    let gone = BTreeSet::from([Writer::Agent(77), named("before")]);
    let writers = gone.iter().cloned().chain([Writer::Agent(1), named("n1")]).collect();
    desk.say(link, FromAgent::Writers { writers });
    let gone = Gone { as_of: desk.state.index(), writers: gone };
    assert_eq!(desk.letters(link), [Letter::Say(ToAgent::Gone { gone })]);
    let many = (0..=model::catalog::MAX_WRITERS as u64).map(Writer::Agent).collect();
    desk.say(link, FromAgent::Writers { writers: many });
    assert_eq!(desk.letters(link), [Letter::End], "the list exceeds the limit");
}
