//! Volumes are destroyed only on request, and that is reported until acknowledged.

use super::*;

fn reservation() -> InstanceId {
    instance(70)
}

fn destroy() -> Output {
    Output::Destroy { reservation: reservation() }
}

fn destroyed(result: Result<(), String>) -> Input {
    Input::Destroyed { reservation: reservation(), result }
}

fn destroy_report(sequence: u64) -> Output {
    Output::Report { sequence, observations: vec![], destroyed: vec![reservation()] }
}

impl Harness {
    fn request_destroy(&mut self, complete: bool) -> Vec<Output> {
        self.generation += 1;
        let (generation, destroy) = (self.generation, vec![reservation()]);
        self.feed(Input::Assigned { generation, assignments: vec![], forget: vec![], destroy, complete })
    }
}

#[test]
fn destroys_once_and_reports_until_acknowledged() {
    let mut desk = Harness::new(false);
    assert_eq!(desk.request_destroy(false), [destroy()]);
    assert_eq!(desk.request_destroy(false), [], "already in progress");
    assert_eq!(desk.feed(destroyed(Err("the disk is read-only".into()))), []);
    assert_eq!(desk.advance(500), [destroy()]);
    assert_eq!(desk.feed(destroyed(Ok(()))), [destroy_report(1)]);
    desk.feed(Input::Disconnected);
    assert_eq!(
        desk.feed(Input::Connected { cluster: CLUSTER }),
        [Output::Degraded { reason: None, discovery_error: None }, destroy_report(1)]
    );
    assert_eq!(desk.acknowledge(), []);
    assert_eq!(desk.advance(60_000), []);
    assert_eq!(desk.request_destroy(true), [destroy()], "a repeated request is handled again");
}

#[test]
fn does_not_destroy_volumes_in_use() {
    let mut desk = Harness::new(false);
    let resident = Assignment { reservation: Some(reservation()), ..assignment(1) };
    desk.assign(vec![resident.clone()]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    assert_eq!(desk.request_destroy(false), []);
    assert_eq!(desk.advance(60_000), []);
    desk.assign(vec![Assignment { stop: true, spec: None, ..resident.clone() }]);
    desk.done(1, OperationResult::Succeeded(exited(143)));
    desk.acknowledge();
    assert_eq!(desk.advance(60_000), [], "an exited container still mounts them");
    desk.done(1, OperationResult::Succeeded(Container::Absent));
    desk.acknowledge();
    assert_eq!(desk.advance(60_000), [destroy()]);
    let next = Assignment { instance: instance(2), ..resident };
    assert_eq!(desk.assign(vec![next.clone()]), [], "nothing starts on volumes that are being destroyed");
    let outputs = desk.feed(destroyed(Ok(())));
    assert!(outputs.contains(&destroy_report(4)), "{outputs:?}");
    assert!(desk.advance(1).contains(&Output::Start { assignment: next }));
}

#[test]
fn does_not_destroy_a_volume_that_another_app_mounts() {
    let mut desk = Harness::new(false);
    let mount = model::protocol::SharedMount { reservation: reservation(), has_data: true, seeded: [].into() };
    let sharer = Assignment { shared: [("web".to_owned(), mount)].into(), ..assignment(1) };
    desk.assign(vec![sharer]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    assert_eq!(desk.request_destroy(false), []);
    desk.assign(vec![stop(1)]);
    desk.done(1, OperationResult::Succeeded(exited(143)));
    desk.acknowledge();
    assert_eq!(desk.advance(60_000), [], "an exited container still mounts it");
    desk.done(1, OperationResult::Succeeded(Container::Absent));
    desk.acknowledge();
    assert_eq!(desk.advance(60_000), [destroy()]);
}

#[test]
fn an_older_control_plane_destroys_nothing() {
    let mut desk = Harness::new(false);
    desk.assign(vec![assignment(1)]);
    let destroy = vec![reservation()];
    let old = Input::Assigned { generation: 3, assignments: vec![], forget: vec![], destroy, complete: true };
    assert!(matches!(desk.feed(old)[..], [Output::Reconnect { .. }]));
    let mut desk = Harness::from_saved(false, SavedState::default());
    desk.feed(Input::Connected { cluster: CLUSTER });
    assert_eq!(desk.request_destroy(true), [], "containers are unknown before the first listing");
    assert!(desk.agent.wake_at().is_none_or(|it| it > desk.now));
    assert_eq!(desk.list(&[]), [Output::Destroy { reservation: reservation() }]);
}

#[test]
fn two_instances_never_share_volumes() {
    let mut desk = Harness::new(false);
    let resident = |n: u32| Assignment { reservation: Some(reservation()), ..assignment(n) };
    desk.assign(vec![resident(1)]);
    desk.done(1, OperationResult::Succeeded(running()));
    desk.acknowledge();
    // The cluster was restored and does not know the first instance.
    let output = desk.assign_all(vec![resident(2)]);
    assert!(!output.iter().any(|it| matches!(it, Output::Start { .. })), "{output:?}");
    let reported = format!("{output:?}");
    assert!(reported.contains(&format!("waiting for {} to stop", instance(1))), "{reported}");
    desk.acknowledge();
    assert_eq!(desk.advance(60_000), []);
    // An orphan's stop assignment does not name its volumes, but it holds them until it exits.
    let removal = Assignment { reservation: None, ..stop(1) };
    assert_eq!(desk.assign(vec![removal]), [Output::Stop { instance: instance(1), grace_ms: 3_000 }]);
    assert_eq!(desk.advance(2_000), []);
    desk.done(1, OperationResult::Succeeded(exited(143)));
    assert!(desk.advance(60_000).contains(&Output::Start { assignment: resident(2) }));
}
