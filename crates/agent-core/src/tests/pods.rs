//! The agent stops and removes a pod as a unit.

use super::*;

fn broken(code: i64, rest: bool) -> Container {
    Container::Exited(Exit { code: Some(code), container: "log".into(), rest, ..Exit::default() })
}

#[test]
fn one_exit_stops_the_pod_and_is_reported() {
    let mut desk = Desk::new(false);
    desk.assign(vec![order(1)]);
    desk.done(1, Done::Now(running()));
    desk.acknowledge();
    desk.give(Input::Hint { instance: instance(1) });
    let end = ended(EndKind::Failed, Some(3), "container log: exited with code 3");
    let stop_rest = Output::Stop { instance: instance(1), grace_ms: 3_000 };
    assert_eq!(desk.look(1, broken(3, true)), [stop_rest.clone(), report(2, 1, end.clone())]);
    desk.acknowledge();
    let refused = Done::Refused { message: "did not receive an exit event".into(), container: broken(3, true) };
    assert_eq!(desk.done(1, refused), []);
    assert_eq!(desk.pass(500), [stop_rest], "retried until all have exited");
    assert_eq!(desk.done(1, Done::Now(broken(3, false))), []);
    assert_eq!(desk.pass(60_000), [], "it stays until removal is requested, and is not reported again");
    assert_eq!(desk.assign(vec![stop(1)]), [Output::Remove { instance: instance(1) }]);
    assert_eq!(desk.done(1, Done::Now(Container::Absent)), [report(3, 1, Seen::Removed)]);
}

#[test]
fn restarted_agent_completes_half_created_pod() {
    let mut desk = Desk::new(false);
    desk.assign(vec![order(1)]);
    let mut desk = Desk::remembering(false, desk.agent.saved());
    desk.give(Input::Connected { cluster: CLUSTER });
    desk.list(&[(1, Listing::Created)]);
    assert_eq!(desk.assign_all(vec![order(1)]), [Output::Start { assignment: order(1) }]);
}

#[test]
fn pod_missing_a_container_is_inspected_and_removed() {
    let mut desk = Desk::new(false);
    desk.assign(vec![order(1)]);
    desk.done(1, Done::Now(running()));
    desk.acknowledge();
    assert!(is_inspect(&desk.list(&[(1, Listing::Created)]), 1), "a listing alone is not trusted");
    assert_eq!(desk.look(1, Container::Created), [Output::Remove { instance: instance(1) }]);
    let vanished = ended(EndKind::Vanished, None, "its container is gone, and Ekiden did not remove it");
    assert_eq!(desk.done(1, Done::Now(Container::Absent)), [report(2, 1, vanished)]);
}
