//! A failure counts as certain only when waiting longer is not expected to help.

use crate::deployments::takeovers::{deploy, fail_check, newest, web};
use crate::job_runs::release_commands::cluster;
use crate::support::*;
use cluster::scheduling::diagnosis;
use cluster::*;
use model::protocol::{Observation, ObservedState};

/// Returns the name of the fault of `/web`, and whether it is certain.
fn verdict(cluster: &Cluster) -> Option<(String, bool)> {
    let found = diagnosis::of(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now))?;
    Some((format!("{:?}", found.fault).chars().take_while(char::is_ascii_alphabetic).collect(), found.is_certain))
}

/// Ends every instance of `/web` in the same way for two minutes. Returns the fault and the seconds until it is certain.
fn until_certain(cluster: &mut Cluster, kind: TerminationKind, code: Option<i64>, text: &str) -> Option<(String, u64)> {
    let began = cluster.now;
    while cluster.now - began < 120_000 {
        if !cluster.wanted("/web").is_empty() {
            let instance = cluster.state.instance(newest(cluster, "/web")).unwrap();
            let line = LogLine { at: String::new(), stream: Stream::Stderr, text: text.to_owned() };
            let observation = Observation {
                instance: instance.id,
                checks_version: instance.follows,
                trial: None,
                seen: ObservedState::Ended(Termination { kind, exit_code: code, message: text.to_owned() }),
                evidence: Some(Diagnostics { lines: vec![line], ..Diagnostics::default() }.into()),
                volume_missing: false,
            };
            let node = instance.node.clone();
            cluster.submit(Command::Report { node, observations: vec![observation], destroyed: Vec::new() }).unwrap();
            cluster.remove_stopped();
            if let Some((fault, true)) = verdict(cluster) {
                return Some((fault, (cluster.now - began) / 1000));
            }
        }
        cluster.wait(500);
    }
    None
}

#[test]
fn repeated_failures_become_certain_at_a_pace_that_suits_their_cause() {
    use TerminationKind::{Failed, NotStarted, OutOfMemory};
    for (kind, code, text, fault, seconds) in [
        (
            NotStarted,
            None,
            "runc create failed: exec: \"gunicorn\": executable file not found in $PATH",
            "Command",
            1..3,
        ),
        (Failed, Some(127), "sh: gunicorn: not found", "Command", 1..3),
        (NotStarted, None, "cannot pull image web:1: manifest unknown", "Image", 1..3),
        (NotStarted, None, "cannot pull image web:1: connection refused", "Image", 20..30),
        (OutOfMemory, Some(137), "killed", "OutOfMemory", 2..6),
        (Failed, Some(1), "KeyError: 'SECRET_KEY'", "Exit", 20..30),
        (Failed, Some(1), "OperationalError: Connection refused", "Exit", 90..120),
    ] {
        let mut cluster = cluster();
        deploy(&mut cluster, vec![web("web:1")]).unwrap();
        let found = until_certain(&mut cluster, kind, code, text);
        assert!(found.as_ref().is_some_and(|it| it.0 == fault && seconds.contains(&it.1)), "{text}: {found:?}");
    }
}

#[test]
fn a_crash_loop_is_not_certain_while_another_app_of_the_deployment_starts() {
    let mut cluster = cluster();
    deploy(&mut cluster, vec![web("web:1"), app("/db", 1)]).unwrap();
    assert_eq!(until_certain(&mut cluster, TerminationKind::Failed, Some(1), "no database"), None);
    cluster.wait(60_000);
    cluster.settle();
    cluster.wait(5_000);
    assert_eq!(verdict(&cluster), None);
}

#[test]
fn a_wrong_port_becomes_certain_but_a_slow_start_does_not() {
    let nothing = "nothing in the container listens on port 8080";
    let mut cluster = cluster();
    deploy(&mut cluster, vec![web("web:1")]).unwrap();
    fail_check(&mut cluster, "/web", nothing);
    cluster.wait(20_000);
    assert_eq!(verdict(&cluster), None);
    cluster.wait(100_000);
    assert_eq!(verdict(&cluster), Some(("Port".to_owned(), false)));
    fail_check(&mut cluster, "/web", &format!("{nothing}; it listens on 0.0.0.0:3000"));
    assert_eq!(verdict(&cluster), Some(("Port".to_owned(), false)), "the right port may open next");
    cluster.wait(20_000);
    assert_eq!(verdict(&cluster), Some(("Port".to_owned(), true)));
}
