//! While no server is reachable, the agent restarts exited containers, and never runs one twice.

use super::*;
use model::Plaintext;

/// Returns an agent with one running instance that was disconnected `ms` milliseconds ago.
fn disconnected_for(ms: u64, order: Assignment) -> Harness {
    let mut desk = Harness::new(false);
    desk.assign_all(vec![order]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    desk.feed(Input::Disconnected);
    desk.advance(ms);
    desk
}

fn remove() -> Output {
    Output::Remove { instance: instance(1) }
}

fn is_start(outputs: &[Output]) -> bool {
    matches!(outputs, [Output::Start { assignment }] if assignment.instance == instance(1))
}

#[test]
fn restarts_while_disconnected_and_reports_as_running() {
    let mut desk = disconnected_for(0, assignment(1));
    assert_eq!(desk.inspected(1, exited(1)), [], "this may be just a leader election");
    assert_eq!(desk.advance(14_999), []);
    assert_eq!(desk.advance(1), [remove()]);
    assert!(is_start(&desk.done(1, OperationResult::Succeeded(Container::Absent))));
    assert_eq!(desk.done(1, OperationResult::Succeeded(running())), []);
    let reported = desk.feed(Input::Connected { cluster: CLUSTER });
    assert!(reported.contains(&report(1, 1, seen_running())), "{reported:?}");
    assert_eq!(desk.assign_all(vec![Assignment { started: true, ..assignment(1) }]), []);
    // An instance that was replaced in the meantime is stopped.
    assert_eq!(desk.assign(vec![stop(1)]), [Output::Stop { instance: instance(1), grace_ms: 3_000 }]);
}

#[test]
fn repeated_restarts_back_off() {
    let mut desk = disconnected_for(15_000, assignment(1));
    let mut pauses = Vec::new();
    for _ in 0..12 {
        let ended = desk.now;
        let mut outputs = desk.inspected(1, exited(1));
        while outputs.is_empty() {
            let wake = desk.agent.wake_at().expect("something is due");
            outputs = desk.advance(wake.since_ms(desk.now).max(1));
        }
        assert_eq!(outputs, [remove()]);
        pauses.push(desk.now.since_ms(ended));
        assert!(is_start(&desk.done(1, OperationResult::Succeeded(Container::Absent))));
        desk.done(1, OperationResult::Succeeded(running()));
        desk.advance(1_000);
    }
    assert_eq!(pauses[..4], [0, 1_000, 2_000, 4_000]);
    assert!(pauses.iter().all(|it| *it <= 300_000) && pauses[9] > 60_000, "{pauses:?}");
}

#[test]
fn restarts_instances_after_reboot() {
    let saved = disconnected_for(0, assignment(1)).agent.saved();
    let mut desk = Harness::from_saved(false, saved);
    assert!(is_inspect(&desk.list(&[(1, ListedState::Exited)]), 1));
    desk.inspected(1, exited(255));
    assert_eq!(desk.advance(15_000), [remove()]);
    assert!(
        is_start(&desk.done(1, OperationResult::Succeeded(Container::Absent))),
        "it needs no confirmation from a server"
    );
}

#[test]
fn exit_caused_by_reboot_is_not_a_failure() {
    let kind = |outputs: Vec<Output>| {
        outputs.into_iter().find_map(|it| match it {
            Output::Report { observations, .. } => observations.into_iter().find_map(|it| match it.seen {
                ObservedState::Ended(end) => Some(end.kind),
                _ => None,
            }),
            _ => None,
        })
    };
    let mut desk = Harness::new(false);
    desk.assign_all(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    let saved = desk.agent.saved();
    desk.feed(Input::Hint { instance: instance(1) });
    assert_eq!(
        kind(desk.inspected(1, exited(255))),
        Some(TerminationKind::Failed),
        "a program may exit with that code too"
    );
    let in_a_pod = Container::Exited(Exit { code: Some(255), others_running: true, ..Exit::default() });
    for (found, expected) in [
        (exited(255), TerminationKind::Vanished),
        (exited(3), TerminationKind::Failed),
        (in_a_pod, TerminationKind::Failed),
    ] {
        let mut desk = Harness::from_saved(false, saved.clone());
        desk.list(&[(1, ListedState::Exited)]);
        let outputs = [
            desk.inspected(1, found.clone()),
            desk.feed(Input::Connected { cluster: CLUSTER }),
            desk.assign_all(vec![assignment(1)]),
        ];
        assert_eq!(kind(outputs.concat()), Some(expected), "{found:?}");
    }

    let mut desk = Harness::new(false);
    desk.assign_all(vec![assignment(1)]);
    let mut outputs = desk.done(1, OperationResult::Unavailable { message: "timed out".into() });
    outputs.extend(desk.acknowledge());
    outputs.extend(desk.inspected(1, exited(255)));
    assert_eq!(
        kind(outputs),
        Some(TerminationKind::Failed),
        "this agent started it, although Docker did not confirm that"
    );
}

#[test]
fn does_not_restart_what_the_control_plane_handles() {
    // Its exit is already in the Raft log.
    let mut desk = Harness::new(false);
    desk.assign_all(vec![assignment(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    desk.inspected(1, exited(1));
    desk.acknowledge();
    desk.feed(Input::Disconnected);
    assert_eq!(desk.advance(600_000), []);
    let mut again = Harness::from_saved(false, desk.agent.saved());
    again.list(&[(1, ListedState::Exited)]);
    again.inspected(1, exited(1));
    assert_eq!(again.advance(600_000), [], "even after an agent restart");

    // The agent reconnects before the restart, so it reports the exit instead.
    let mut desk = disconnected_for(15_000, assignment(1));
    assert_eq!(desk.inspected(1, exited(1)), [remove()]);
    let end = ended(TerminationKind::Failed, Some(1), "exited with code 1");
    let reported = desk.feed(Input::Connected { cluster: CLUSTER });
    assert!(reported.contains(&report(1, 1, end)), "{reported:?}");
    desk.acknowledge();
    assert_eq!(desk.done(1, OperationResult::Succeeded(Container::Absent)), []);
    assert_eq!(desk.assign_all(vec![assignment(1)]), []);

    // It was ordered to stop.
    let mut desk = disconnected_for(0, assignment(1));
    desk.feed(Input::Connected { cluster: CLUSTER });
    desk.acknowledge();
    desk.assign(vec![stop(1)]);
    desk.feed(Input::Disconnected);
    assert_eq!(desk.done(1, OperationResult::Succeeded(exited(143))), [remove()]);
    assert_eq!(desk.done(1, OperationResult::Succeeded(Container::Absent)), []);
    assert_eq!(desk.advance(600_000), []);
}

#[test]
fn restarts_only_with_its_secrets() {
    let mut secretive = assignment(1);
    let mut spec = testing::app("/web", 1);
    spec.run.secrets.insert("password".to_owned(), model::PathId::parse("/db").expect("a path"));
    secretive.spec = Some(std::sync::Arc::new(spec));
    secretive.secrets.insert("password".to_owned(), Plaintext::new(b"hunter2".to_vec()));
    let mut desk = disconnected_for(15_000, secretive);
    assert_eq!(desk.inspected(1, exited(1)), [remove()]);
    let outputs = desk.done(1, OperationResult::Succeeded(Container::Absent));
    let [Output::Start { assignment }] = &outputs[..] else { panic!("{outputs:?}") };
    assert_eq!(assignment.secrets["password"].expose(), b"hunter2");
    desk.done(1, OperationResult::Succeeded(running()));
    // Secrets are held only in memory.
    let mut saved = desk.agent.saved();
    saved.instances.iter_mut().for_each(|it| it.assignment.secrets.clear());
    let mut desk = Harness::from_saved(false, saved);
    desk.list(&[(1, ListedState::Exited)]);
    desk.inspected(1, exited(1));
    assert_eq!(desk.advance(600_000), []);
}

#[test]
fn failed_restart_is_not_reported_as_never_started() {
    // Otherwise its volumes would be destroyed as unused.
    let mut desk = disconnected_for(15_000, assignment(1));
    desk.inspected(1, exited(137));
    desk.done(1, OperationResult::Succeeded(Container::Absent));
    desk.done(1, OperationResult::Rejected { message: "no such device".into(), container: Container::Absent });
    let saved = desk.agent.saved().instances.remove(0);
    assert_eq!((saved.ran, saved.ended.map(|it| it.kind)), (true, Some(TerminationKind::Failed)));
    let reported = desk.feed(Input::Connected { cluster: CLUSTER });
    assert!(
        reported.contains(&report(
            1,
            1,
            ended(TerminationKind::Failed, Some(137), "exited with code 137 (signal KILL)")
        )),
        "{reported:?}"
    );
}
