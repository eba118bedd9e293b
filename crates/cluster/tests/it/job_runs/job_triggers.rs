//! Jobs run only on their schedule or at a user's request.

use crate::job_runs::release_commands::{cluster, deploy, exit, job, n_runs, outcome, scale};
use crate::support::{id, image};
use cluster::*;
use model::protocol::ObservedState;

const MINUTE_MS: u64 = 60_000;

#[test]
fn new_secret_value_runs_no_job_and_reaches_the_next_run() {
    let set = |value: u8, restart| {
        let (path, sealed) = (PathId::parse("/key").unwrap(), Ciphertext::new(vec![value]));
        Command::SetSecret { path, sealed, restart, force: false }
    };
    let mut cluster = cluster();
    cluster.submit(set(1, false)).unwrap();
    let mut jobs = vec![job("/yearly", ("EKIDEN_SCHEDULE", "@yearly")), job("/seed", ("EKIDEN_JOB", "true"))];
    for it in &mut jobs {
        it.run.secrets = [("key".to_owned(), PathId::parse("/key").unwrap())].into();
    }
    deploy(&mut cluster, jobs);
    exit(&mut cluster, "/seed", 0);
    cluster.submit(set(2, true)).unwrap();
    cluster.settle();
    assert_eq!((n_runs(&cluster, "/yearly"), n_runs(&cluster, "/seed"), cluster.is_deploying()), (0, 1, false));

    cluster.submit(Command::RestartApp { app: id("/yearly"), force: false }).unwrap();
    let assignment = cluster.state.assignment(cluster.state.instance(cluster.wanted("/yearly")[0]).unwrap());
    assert_eq!(cluster.state.secrets_to_deliver(&assignment).next().unwrap().sealed.unwrap().as_bytes(), [2]);
}

#[test]
fn resuming_rolling_back_and_redeploying_run_no_job() {
    let (seed, hourly) = (job("/seed", ("EKIDEN_JOB", "true")), job("/hourly", ("EKIDEN_SCHEDULE", "@hourly")));
    let mut cluster = cluster();
    deploy(&mut cluster, vec![seed.clone(), hourly.clone()]);
    exit(&mut cluster, "/seed", 0);
    let first = cluster.app("/seed").current.version;
    for instances in [0, 1] {
        for job in ["/seed", "/hourly"] {
            cluster.submit(scale(job, instances)).unwrap();
        }
        // The hour passes while they are suspended.
        cluster.wait(if instances == 0 { 70 * MINUTE_MS } else { MINUTE_MS });
    }
    assert_eq!((n_runs(&cluster, "/seed"), n_runs(&cluster, "/hourly")), (1, 0));

    deploy(&mut cluster, vec![image(seed.clone(), "seed:2")]);
    exit(&mut cluster, "/seed", 0);
    cluster.submit(Command::RestoreApp { app: id("/seed"), version: first, pin: None, force: false }).unwrap();
    cluster.wait(50 * MINUTE_MS);
    let applied = deploy(&mut cluster, vec![seed, hourly]);
    assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded), "a deploy does not wait for a scheduled run");
    assert_eq!((n_runs(&cluster, "/seed"), n_runs(&cluster, "/hourly")), (2, 1));
}

#[test]
fn run_fails_immediately_only_if_it_can_never_start() {
    for (message, fails) in [
        (r#"unable to start container process: exec: "migrat": executable file not found in $PATH"#, true),
        (r#"exec: "/etc": permission denied"#, true),
        ("unable to find user app: no matching entries in passwd file", true),
        ("cannot pull image shop:1: timeout", false),
    ] {
        let mut cluster = cluster();
        let applied = cluster.put(job("/once", ("EKIDEN_JOB", "true"))).unwrap();
        let end = Termination { kind: TerminationKind::NotStarted, exit_code: None, message: message.to_owned() };
        cluster.report(cluster.wanted("/once")[0], ObservedState::Ended(end));
        assert_eq!(matches!(outcome(&cluster, &applied), Some(Outcome::Failed { .. })), fails, "{message}");
    }
}
