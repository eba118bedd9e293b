//! The agent stops and removes a pod as a unit.

use super::*;

fn broken(code: i64, others_running: bool) -> Container {
    Container::Exited(Exit { code: Some(code), container: "log".into(), others_running, ..Exit::default() })
}

#[test]
fn one_exit_stops_the_pod_and_is_reported() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    desk.feed(Input::Hint { instance: instance(1) });
    let end = ended(TerminationKind::Failed, Some(3), "container log: exited with code 3");
    let stop_rest = Output::Stop { instance: instance(1), grace_ms: 3_000 };
    assert_eq!(desk.inspected(1, broken(3, true)), [stop_rest.clone(), report(2, 1, end.clone())]);
    desk.acknowledge();
    let refused =
        OperationResult::Rejected { message: "did not receive an exit event".into(), container: broken(3, true) };
    assert_eq!(desk.done(1, refused), []);
    assert_eq!(desk.advance(500), [stop_rest], "retried until all have exited");
    assert_eq!(desk.done(1, OperationResult::Succeeded(broken(3, false))), []);
    assert_eq!(desk.advance(60_000), [], "it stays until removal is requested, and is not reported again");
    assert_eq!(desk.assign(vec![stop(1)]), [Output::Remove { instance: instance(1) }]);
    assert_eq!(desk.done(1, OperationResult::Succeeded(Container::Absent)), [report(3, 1, ObservedState::Removed)]);
}

#[test]
fn restarted_agent_completes_half_created_pod() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    let mut desk = Harness::from_saved(false, desk.agent.saved());
    desk.feed(Input::Connected { cluster: CLUSTER });
    desk.list(&[(1, ListedState::Created)]);
    assert_eq!(desk.assign_all(vec![assignment(1)]), [Output::Start { assignment: assignment(1) }]);
}

#[test]
fn pod_missing_a_container_is_inspected_and_removed() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    assert!(is_inspect(&desk.list(&[(1, ListedState::Created)]), 1), "a listing alone is not trusted");
    assert_eq!(desk.inspected(1, Container::Created), [Output::Remove { instance: instance(1) }]);
    let vanished = ended(TerminationKind::Vanished, None, "its container was removed outside Ekiden");
    assert_eq!(desk.done(1, OperationResult::Succeeded(Container::Absent)), [report(2, 1, vanished)]);
}
