//! Queries that agents respond to over separate connections.

use super::*;

#[test]
fn sends_query_once_to_connected_agent() {
    let mut desk = Harness::new();
    let node = NodeId::new("n1");
    assert!(!desk.sessions.open_stream(&node, 7), "no agent is connected");
    let link = desk.join(1);
    desk.actions(link);
    assert_eq!(desk.sessions.queryable_nodes().collect::<Vec<_>>(), [&node]);
    assert!(desk.sessions.open_stream(&node, 7));
    desk.receive(link, FromAgent::Alive);
    let letters = desk.actions(link);
    assert_eq!(
        letters,
        [LinkAction::Send(ToAgent::Alive), LinkAction::Send(ToAgent::Open { ticket: 7 })],
        "the heartbeat response comes first"
    );
    assert_eq!(desk.actions(link), [], "the query is sent only once");

    // The backlog for an agent that does not read is bounded.
    let taken = (0..1_000).filter(|it| desk.sessions.open_stream(&node, *it)).count();
    assert_eq!(taken, TICKETS_MAX);
    let reported = desk.actions(link);
    assert_eq!(reported.first(), Some(&LinkAction::Send(ToAgent::Open { ticket: 0 })), "queries are sent in order");
    desk.sessions.closed(link, Timestamp(desk.clock));
    assert!(!desk.sessions.open_stream(&node, 8));
    assert_eq!(desk.sessions.queryable_nodes().count(), 0);
}

#[test]
fn does_not_query_older_agent() {
    let mut desk = Harness::new();
    desk.next_link += 1;
    let link = desk.next_link;
    assert!(desk.sessions.open(link, PROTOCOL, false, Timestamp(desk.clock)));
    let hello = FromAgent::Hello {
        protocol: PROTOCOL,
        cluster: None,
        node: node(1),
        life: 0,
        accepted: false,
        relay: false,
        opens: false,
    };
    desk.receive(link, hello);
    desk.complete_requests(&LogResult::Done);
    assert!(!desk.actions(link).is_empty(), "the agent is admitted");
    assert!(!desk.sessions.open_stream(&NodeId::new("n1"), 7));
    assert_eq!(desk.sessions.queryable_nodes().count(), 0);
}
