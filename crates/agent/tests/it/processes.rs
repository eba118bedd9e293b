//! Tests of check commands inside containers, and of which process responds to a check, on a real Docker daemon.

use crate::common::{RunningAgent, Scheduler, app, cache, check, container_of, docker, docker_is_available, wait_for};
use model::protocol::{Assignment, ObservedState};
use model::{AppSpec, Health, HealthCheck, HealthKind, Network, ReadinessCheck};
use std::process::Command;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// An app that sleeps, with one COMMAND check every half second.
fn checked(command: &str) -> AppSpec {
    let mut spec = app("exec sleep 1000");
    let check = check(HealthKind::Command { value: command.into(), is_exec: false });
    spec.policy.health_checks =
        vec![HealthCheck { interval_ms: 500, timeout_ms: 500, max_failures: 1_000_000, grace_ms: 0, ..check }];
    spec
}

fn failures(scheduler: &Scheduler, it: &Assignment) -> (u64, String) {
    match scheduler.seen(it.instance) {
        Some(ObservedState::Running { checks, .. }) => {
            let check = checks.first().cloned().unwrap_or_default();
            (check.consecutive_failures.into(), check.last_failure_cause.unwrap_or_default())
        }
        _ => (0, String::new()),
    }
}

/// Returns the command lines of a container's processes.
fn processes(it: &Assignment) -> Vec<String> {
    let (_, text) = docker(&["top", &container_of(it.instance), "-eo", "pid,args"]);
    text.lines().skip(1).map(|it| it.trim().to_owned()).collect()
}

fn matching_processes(it: &Assignment, sign: &str) -> Vec<String> {
    processes(it).into_iter().filter(|it| it.contains(sign)).collect()
}

/// Counts the zombie children of the container's init process. Reads `/proc`, because cgroups, and so `docker top`,
/// omit zombies.
fn count_zombies(it: &Assignment) -> usize {
    let (_, first) = docker(&["inspect", "-f", "{{.State.Pid}}", &container_of(it.instance)]);
    let sign = format!(") Z {} ", first.trim());
    let all = std::fs::read_dir("/proc").unwrap().flatten();
    all.filter_map(|it| std::fs::read_to_string(it.path().join("stat")).ok()).filter(|it| it.contains(&sign)).count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn timed_out_command_is_killed_with_its_children() {
    if !docker_is_available() || !test_skip::has_root_for("killing a container's processes") {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let deaf = "trap '' TERM HUP INT; sh -c 'trap \"\" TERM; sleep 4711; true' & sleep 4711; true";
    let daemon = "(busybox setsid sh -c 'trap \"\" TERM; sleep 4711; true' &) ; busybox setsid sleep 4711; true";
    let bare = "busybox setsid env -i /bin/sh -c 'sleep 4711; true' & sleep 4711; true";
    let launched: Vec<Assignment> = [deaf, daemon, bare].iter().map(|it| scheduler.launch(checked(it))).collect();
    scheduler.assign(&launched);
    for it in &launched {
        wait_for("checks to time out", || failures(&scheduler, it).0 >= 4).await;
        assert!(failures(&scheduler, it).1.starts_with("the command timed out after 500 ms"));
    }
    // Remove the checks, so that any remaining process is a leak.
    for it in &launched {
        let mut spec = checked("true");
        spec.policy.health_checks.clear();
        let policy = model::Timestamp(it.policy.0 + 1);
        scheduler.assign(&[Assignment { policy, spec: Some(Arc::new(spec)), ..it.clone() }]);
    }
    for it in &launched {
        wait_for("all check processes to exit", || matching_processes(it, "sleep 4711").is_empty()).await;
        scheduler.stop(it.instance);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kills_background_processes_and_leftovers_after_restart() {
    if !docker_is_available() || !test_skip::has_root_for("killing a container's processes") {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let agent = RunningAgent::new(scheduler.args(dir.path()));
    let polite = scheduler.launch(checked("busybox setsid sleep 4712 >/dev/null 2>&1 & exit 0"));
    let mut slow = checked("sleep 4713");
    slow.policy.health_checks[0].timeout_ms = 60_000;
    let slow = scheduler.launch(slow);
    scheduler.assign(&[polite.clone(), slow.clone()]);
    wait_for("health", || scheduler.health(polite.instance) == Some(Health::Healthy)).await;
    wait_for("background processes to exit", || matching_processes(&polite, "sleep 4712").is_empty()).await;
    wait_for("a long probe", || !matching_processes(&slow, "sleep 4713").is_empty()).await;
    let before = matching_processes(&slow, "sleep 4713");
    agent.kill().await;
    assert_eq!(matching_processes(&slow, "sleep 4713"), before, "no agent is running to kill it");
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    wait_for("the earlier check to be killed", || {
        let now = matching_processes(&slow, "sleep 4713");
        before.iter().all(|it| !now.contains(it))
    })
    .await;
    assert!(scheduler.is_running(slow.instance));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reports_and_limits_zombies_without_init() {
    if !docker_is_available() || !test_skip::has_root_for("killing a container's processes") {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    // The container's init process is `sleep`, which reaps no children.
    let few = scheduler.launch(checked("sleep 4715 & sleep 4715; true"));
    let many = "n=0; while [ $n -lt 100 ]; do sleep 4715 & n=$((n+1)); done; sleep 4715; true";
    let many = scheduler.launch(checked(many));
    let mut reaped = checked("sleep 4715 & sleep 4715; true");
    reaped.run.parameters = vec![("init".into(), "true".into())];
    let reaped = scheduler.launch(reaped);
    scheduler.assign(&[few.clone(), many.clone(), reaped.clone()]);
    wait_for("failures", || failures(&scheduler, &few).0 >= 2 && failures(&scheduler, &reaped).0 >= 3).await;
    let cause = failures(&scheduler, &few).1;
    assert!(cause.starts_with("the command timed out after 500 ms; the container's PID 1 does not reap"), "{cause}");
    assert!(cause.contains("'init' to 'true'"), "{cause}");
    assert!(count_zombies(&few) >= 2);
    assert_eq!(failures(&scheduler, &reaped).1, "the command timed out after 500 ms");
    assert_eq!(count_zombies(&reaped), 0);
    wait_for("the check to be suspended", || failures(&scheduler, &many).1.contains("was not run: 256")).await;
    let left = count_zombies(&many);
    assert!((256..=256 + 102).contains(&left), "{left}: the last check started below the limit");
    for it in [few, many, reaped] {
        scheduler.stop(it.instance);
    }
}

const BARE: &str = "ekiden-agent-test-bare:1";

/// Builds an image with one binary and no shell.
fn build_bare_image() {
    if docker(&["image", "inspect", BARE]).0 {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    std::fs::copy(cache().join("busybox"), dir.path().join("busybox")).unwrap();
    let script = format!("tar -C {} -c . | docker import - {BARE}", dir.path().display());
    let import = Command::new("sh").args(["-c", &script]).output().unwrap();
    assert!(import.status.success(), "{}", String::from_utf8_lossy(&import.stderr));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reports_missing_shell() {
    if !docker_is_available() {
        return;
    }
    build_bare_image();
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let mut spec = checked("sleep 4714");
    spec.run.image = BARE.into();
    spec.run.cmd = None;
    spec.run.args = vec!["/busybox".into(), "sleep".into(), "1000".into()];
    let it = scheduler.launch(spec);
    scheduler.assign(std::slice::from_ref(&it));
    wait_for("failures", || failures(&scheduler, &it).0 >= 2).await;
    assert!(failures(&scheduler, &it).1.contains("has no /bin/sh"), "{:?}", failures(&scheduler, &it));
    assert_eq!(processes(&it).len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readiness_hides_response_of_other_process() {
    if !docker_is_available() || !test_skip::has_root_for("finding the owner of a socket") {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let service = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = service.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = service.accept().await {
            let _ = stream.read(&mut [0; 1024]).await;
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nsecret").await;
        }
    });
    let ready = |command: &str| {
        let mut spec = app(command);
        spec.run.network = Network::Host;
        spec.run.ports[0].name = Some("http".into());
        spec.policy.readiness_checks = vec![ReadinessCheck {
            name: "ready".into(),
            tls: false,
            path: "/ok".into(),
            port_name: "http".into(),
            interval_ms: 100,
            timeout_ms: 1_000,
            codes: vec![200],
            keep_response: true,
        }];
        spec
    };
    let response = |it: &Assignment| match scheduler.seen(it.instance) {
        Some(ObservedState::Running { readiness, .. }) => readiness.response.map(|it| (it.status, it.body)),
        _ => None,
    };
    let mut thief = scheduler.launch(ready("exec sleep 1000"));
    thief.ports = vec![port];
    let honest = "mkdir -p /tmp/www; echo fine > /tmp/www/ok; exec httpd -f -p $PORT0 -h /tmp/www";
    let honest = scheduler.launch(ready(honest));
    scheduler.assign(&[thief.clone(), honest.clone()]);
    wait_for("responses", || response(&thief).is_some() && response(&honest).is_some_and(|it| it.0 == 200)).await;
    let (status, body) = response(&thief).unwrap();
    assert!(status == 200 && body.starts_with("(hidden: "), "{body}");
    assert_eq!(response(&honest), Some((200, "fine\n".to_owned())), "its own response is shown");
}
