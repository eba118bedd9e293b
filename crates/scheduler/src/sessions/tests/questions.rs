//! Queries that agents respond to over separate connections.

use super::*;

#[test]
fn sends_query_once_to_connected_agent() {
    let mut desk = Desk::new();
    let node = NodeId::new("n1");
    assert!(!desk.sessions.open_stream(&node, 7), "no agent is connected");
    let link = desk.joined(1);
    desk.letters(link);
    assert_eq!(desk.sessions.answering().collect::<Vec<_>>(), [&node]);
    assert!(desk.sessions.open_stream(&node, 7));
    desk.say(link, FromAgent::Alive);
    let letters = desk.letters(link);
    assert_eq!(
        letters,
        [Letter::Say(ToAgent::Alive), Letter::Say(ToAgent::Open { ticket: 7 })],
        "the heartbeat response comes first"
    );
    assert_eq!(desk.letters(link), [], "the query is sent only once");

    // The backlog for an agent that does not read is bounded.
    let taken = (0..1_000).filter(|it| desk.sessions.open_stream(&node, *it)).count();
    assert_eq!(taken, TICKETS_MAX);
    let told = desk.letters(link);
    assert_eq!(told.first(), Some(&Letter::Say(ToAgent::Open { ticket: 0 })), "queries are sent in order");
    desk.sessions.closed(link, Timestamp(desk.clock));
    assert!(!desk.sessions.open_stream(&node, 8));
    assert_eq!(desk.sessions.answering().count(), 0);
}

#[test]
fn does_not_query_older_agent() {
    let mut desk = Desk::new();
    desk.next_link += 1;
    let link = desk.next_link;
    assert!(desk.sessions.open(link, PROTOCOL, false, Timestamp(desk.clock)));
    let hello = FromAgent::Hello {
        protocol: PROTOCOL,
        cluster: None,
        node: node(1),
        life: 0,
        taken_in: false,
        relay: false,
        opens: false,
    };
    desk.say(link, hello);
    desk.answer(&Answer::Done);
    assert!(!desk.letters(link).is_empty(), "the agent is admitted");
    assert!(!desk.sessions.open_stream(&NodeId::new("n1"), 7));
    assert_eq!(desk.sessions.answering().count(), 0);
}
