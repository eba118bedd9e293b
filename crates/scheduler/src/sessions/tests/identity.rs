//! Agent identity: renamed nodes and copied data directories.

use super::*;
use model::catalog::{GoneWriters, Writer};

impl Harness {
    /// Connects as the agent process identified by `life`.
    fn dial_as(&mut self, node: NodeDescription, life: u64, accepted: bool) -> LinkId {
        self.next_link += 1;
        assert!(self.sessions.open(self.next_link, PROTOCOL, false, Timestamp(self.clock)));
        let hello =
            FromAgent::Hello { protocol: PROTOCOL, cluster: None, node, life, accepted, relay: false, opens: false };
        self.receive(self.next_link, hello);
        self.next_link
    }

    fn assert_rejected(&mut self, link: LinkId) {
        let letters = self.actions(link);
        let Some(LinkAction::Send(ToAgent::Refused { reason })) = letters.first() else { panic!("{letters:?}") };
        assert!(reason.contains("was copied") && reason.contains("n1 (10.0.0.1)"), "{reason}");
        self.sessions.closed(link, Timestamp(self.clock));
    }
}

#[test]
fn renamed_node_heartbeats_count_before_registration() {
    let mut desk = Harness::new();
    let renamed = NodeDescription { id: NodeId::new("other"), ..node(1) };
    let link = desk.dial(renamed, false);
    assert_eq!(desk.heartbeats(), ["n1"], "counted under the old name");
    desk.complete_requests(&LogResult::RetryLater);
    desk.receive(link, FromAgent::Alive);
    assert_eq!(desk.heartbeats(), ["n1"]);
    desk.advance(1_000);
    desk.complete_requests(&LogResult::Done);
    assert!(matches!(desk.actions(link)[0], LinkAction::Send(ToAgent::Welcome { .. })));
    assert_eq!(desk.heartbeats(), ["other"]);
}

#[test]
fn detects_copied_identity_after_leader_change() {
    let mut desk = Harness::new();
    let original = desk.dial_as(node(1), 10, true);
    desk.complete_requests(&LogResult::Done);
    assert!(matches!(desk.actions(original)[0], LinkAction::Send(ToAgent::Welcome { .. })));
    let copy = desk.dial_as(node(1), 11, false);
    assert_eq!(desk.actions(copy), redirected(None), "the original may have exited without disconnecting");
    desk.advance(1_000);
    desk.receive(original, FromAgent::Alive);
    desk.actions(original);
    let copy = desk.dial_as(node(1), 11, false);
    desk.assert_rejected(copy);
    desk.assert_rejected(original);
    desk.apply(Command::MarkLost { node: NodeId::new("n1") });
    desk.sessions.become_follower(Some(2));
    desk.sessions.become_leader(Timestamp(desk.clock));

    let copy = desk.dial_as(node(1), 11, false);
    assert_eq!(desk.actions(copy), redirected(None), "the original may be looking for the new leader");
    desk.advance(100);
    let original = desk.dial_as(node(1), 10, true);
    assert_eq!(desk.actions(original), redirected(None), "the copy was seen but may have exited");
    desk.advance(1_000);
    for life in [11, 10] {
        let link = desk.dial_as(node(1), life, life == 10);
        desk.assert_rejected(link);
    }
    // Stop the copy.
    for _ in 0..4 {
        desk.advance(5_000);
        let link = desk.dial_as(node(1), 10, true);
        desk.complete_requests(&LogResult::Done);
        if matches!(desk.actions(link)[0], LinkAction::Send(ToAgent::Welcome { .. })) {
            return;
        }
        desk.sessions.closed(link, Timestamp(desk.clock));
    }
    panic!("the remaining agent was not admitted");
}

#[test]
fn restarting_agent_is_not_treated_as_copy() {
    let mut desk = Harness::new();
    let link = desk.dial_as(node(1), 10, true);
    desk.complete_requests(&LogResult::Done);
    desk.actions(link);
    desk.sessions.closed(link, Timestamp(desk.clock));
    desk.heartbeats();
    for life in 11..15 {
        desk.advance(500);
        let link = desk.dial_as(node(1), life, false);
        assert_eq!(desk.actions(link), redirected(None), "process {life}");
        assert_eq!(desk.heartbeats(), ["n1"]);
        desk.sessions.closed(link, Timestamp(desk.clock));
    }
    desk.advance(15_000);
    let link = desk.dial_as(node(1), 14, false);
    desk.complete_requests(&LogResult::Done);
    assert!(matches!(desk.actions(link)[0], LinkAction::Send(ToAgent::Welcome { .. })));
}

#[test]
fn reports_consul_writers_that_left_the_cluster() {
    let mut desk = Harness::new();
    let link = desk.join(1);
    let named = |it: &str| Writer::Named(NodeId::new(it));
    let gone = BTreeSet::from([Writer::Agent(77), named("before")]);
    let writers = gone.iter().cloned().chain([Writer::Agent(1), named("n1")]).collect();
    desk.receive(link, FromAgent::Writers { writers });
    let gone = GoneWriters { as_of: desk.state.index(), writers: gone };
    assert_eq!(desk.actions(link), [LinkAction::Send(ToAgent::Gone { gone })]);
    let many = (0..=model::catalog::MAX_WRITERS as u64).map(Writer::Agent).collect();
    desk.receive(link, FromAgent::Writers { writers: many });
    assert_eq!(desk.actions(link), [LinkAction::Close], "the list exceeds the limit");
}
