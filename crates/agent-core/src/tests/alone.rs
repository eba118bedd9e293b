//! No scheduler answers: what ends is started again by its agent, and nothing twice.

use super::*;
use model::Clear;

/// One instance runs, and its agent has lost the cluster so many milliseconds ago.
fn alone(ms: u64, order: Assignment) -> Desk {
    let mut desk = Desk::new(false);
    desk.assign_all(vec![order]);
    desk.done(1, Done::Now(running()));
    desk.acknowledge();
    desk.give(Input::Disconnected);
    desk.pass(ms);
    desk
}

fn remove() -> Output {
    Output::Remove { instance: instance(1) }
}

fn is_start(outputs: &[Output]) -> bool {
    matches!(outputs, [Output::Start { assignment }] if assignment.instance == instance(1))
}

#[test]
fn what_ends_while_nobody_answers_is_started_again_and_told_as_if_it_had_never_ended() {
    let mut desk = alone(0, order(1));
    assert_eq!(desk.look(1, exited(1)), [], "a leader may be about to change");
    assert_eq!(desk.pass(14_999), []);
    assert_eq!(desk.pass(1), [remove()]);
    assert!(is_start(&desk.done(1, Done::Now(Container::Absent))));
    assert_eq!(desk.done(1, Done::Now(running())), []);
    let told = desk.give(Input::Connected { cluster: CLUSTER });
    assert!(told.contains(&report(1, 1, seen_running())), "{told:?}");
    assert_eq!(desk.assign_all(vec![Assignment { started: true, ..order(1) }]), []);
    // What was replaced meanwhile goes.
    assert_eq!(desk.assign(vec![stop(1)]), [Output::Stop { instance: instance(1), grace_ms: 3_000 }]);
}

#[test]
fn one_that_ends_again_and_again_is_started_ever_more_seldom() {
    let mut desk = alone(15_000, order(1));
    let mut pauses = Vec::new();
    for _ in 0..12 {
        let ended = desk.now;
        let mut outputs = desk.look(1, exited(1));
        while outputs.is_empty() {
            let wake = desk.agent.wake_at().expect("something is due");
            outputs = desk.pass(wake.since_ms(desk.now).max(1));
        }
        assert_eq!(outputs, [remove()]);
        pauses.push(desk.now.since_ms(ended));
        assert!(is_start(&desk.done(1, Done::Now(Container::Absent))));
        desk.done(1, Done::Now(running()));
        desk.pass(1_000);
    }
    assert_eq!(pauses[..4], [0, 1_000, 2_000, 4_000]);
    assert!(pauses.iter().all(|it| *it <= 300_000) && pauses[9] > 60_000, "{pauses:?}");
}

#[test]
fn a_machine_that_was_off_starts_what_it_had() {
    let saved = alone(0, order(1)).agent.saved();
    let mut desk = Desk::remembering(false, saved);
    assert!(is_inspect(&desk.list(&[(1, Listing::Ended)]), 1));
    desk.look(1, exited(255));
    assert_eq!(desk.pass(15_000), [remove()]);
    assert!(is_start(&desk.done(1, Done::Now(Container::Absent))), "no scheduler has spoken of it to this process");
}

#[test]
fn what_has_ended_with_its_machine_has_not_failed_by_itself() {
    let kind = |outputs: Vec<Output>| {
        outputs.into_iter().find_map(|it| match it {
            Output::Report { observations, .. } => observations.into_iter().find_map(|it| match it.seen {
                Seen::Ended(end) => Some(end.kind),
                _ => None,
            }),
            _ => None,
        })
    };
    let mut desk = Desk::new(false);
    desk.assign_all(vec![order(1)]);
    desk.done(1, Done::Now(running()));
    desk.acknowledge();
    let saved = desk.agent.saved();
    desk.give(Input::Hint { instance: instance(1) });
    assert_eq!(kind(desk.look(1, exited(255))), Some(EndKind::Failed), "a program may end with that code too");
    let in_a_pod = Container::Exited(Exit { code: Some(255), rest: true, ..Exit::default() });
    for (found, expected) in
        [(exited(255), EndKind::Vanished), (exited(3), EndKind::Failed), (in_a_pod, EndKind::Failed)]
    {
        let mut desk = Desk::remembering(false, saved.clone());
        desk.list(&[(1, Listing::Ended)]);
        let outputs = [
            desk.look(1, found.clone()),
            desk.give(Input::Connected { cluster: CLUSTER }),
            desk.assign_all(vec![order(1)]),
        ];
        assert_eq!(kind(outputs.concat()), Some(expected), "{found:?}");
    }

    let mut desk = Desk::new(false);
    desk.assign_all(vec![order(1)]);
    let mut outputs = desk.done(1, Done::Unavailable { message: "timed out".into() });
    outputs.extend(desk.acknowledge());
    outputs.extend(desk.look(1, exited(255)));
    assert_eq!(kind(outputs), Some(EndKind::Failed), "this agent has started it, and was not told");
}

#[test]
fn what_others_see_to_is_left_to_them() {
    // Its end is in the log.
    let mut desk = Desk::new(false);
    desk.assign_all(vec![order(1)]);
    desk.done(1, Done::Now(running()));
    desk.acknowledge();
    desk.look(1, exited(1));
    desk.acknowledge();
    desk.give(Input::Disconnected);
    assert_eq!(desk.pass(600_000), []);
    let mut again = Desk::remembering(false, desk.agent.saved());
    again.list(&[(1, Listing::Ended)]);
    again.look(1, exited(1));
    assert_eq!(again.pass(600_000), [], "also after a restart of the agent");

    // Somebody answers again before it was started: the cluster will hear of its end.
    let mut desk = alone(15_000, order(1));
    assert_eq!(desk.look(1, exited(1)), [remove()]);
    let end = ended(EndKind::Failed, Some(1), "exited with code 1");
    let told = desk.give(Input::Connected { cluster: CLUSTER });
    assert!(told.contains(&report(1, 1, end)), "{told:?}");
    desk.acknowledge();
    assert_eq!(desk.done(1, Done::Now(Container::Absent)), []);
    assert_eq!(desk.assign_all(vec![order(1)]), []);

    // It was ordered to stop.
    let mut desk = alone(0, order(1));
    desk.give(Input::Connected { cluster: CLUSTER });
    desk.acknowledge();
    desk.assign(vec![stop(1)]);
    desk.give(Input::Disconnected);
    assert_eq!(desk.done(1, Done::Now(exited(143))), [remove()]);
    assert_eq!(desk.done(1, Done::Now(Container::Absent)), []);
    assert_eq!(desk.pass(600_000), []);
}

#[test]
fn an_instance_has_its_secrets_again_or_is_not_started() {
    let mut secretive = order(1);
    let mut spec = testing::app("/web", 1);
    spec.run.secrets.insert("password".to_owned(), model::PathId::parse("/db").expect("a path"));
    secretive.spec = Some(std::sync::Arc::new(spec));
    secretive.secrets.insert("password".to_owned(), Clear::new(b"hunter2".to_vec()));
    let mut desk = alone(15_000, secretive);
    assert_eq!(desk.look(1, exited(1)), [remove()]);
    let outputs = desk.done(1, Done::Now(Container::Absent));
    let [Output::Start { assignment }] = &outputs[..] else { panic!("{outputs:?}") };
    assert_eq!(assignment.secrets["password"].expose(), b"hunter2");
    desk.done(1, Done::Now(running()));
    // They are kept in memory only.
    let mut saved = desk.agent.saved();
    saved.instances.iter_mut().for_each(|it| it.assignment.secrets.clear());
    let mut desk = Desk::remembering(false, saved);
    desk.list(&[(1, Listing::Ended)]);
    desk.look(1, exited(1));
    assert_eq!(desk.pass(600_000), []);
}

#[test]
fn one_that_cannot_be_started_again_is_not_taken_for_one_that_never_ran() {
    // Its volumes would be destroyed: nobody had ever written to them.
    let mut desk = alone(15_000, order(1));
    desk.look(1, exited(137));
    desk.done(1, Done::Now(Container::Absent));
    desk.done(1, Done::Refused { message: "no such device".into(), container: Container::Absent });
    let saved = desk.agent.saved().instances.remove(0);
    assert_eq!((saved.ran, saved.ended.map(|it| it.kind)), (true, Some(EndKind::Failed)));
    let told = desk.give(Input::Connected { cluster: CLUSTER });
    assert!(
        told.contains(&report(1, 1, ended(EndKind::Failed, Some(137), "exited with code 137 (signal KILL)"))),
        "{told:?}"
    );
}
