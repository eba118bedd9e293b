//! Health checks against real containers, on every kind of network.

use crate::common::{RunningAgent, Scheduler, WEB, app, check, docker, docker_is_available, wait_for};
use model::protocol::{Assignment, ObservedState};
use model::{AppSpec, CheckPort, Health, HealthCheck, HealthKind, Network, PodCommand};
use std::collections::BTreeMap;

/// An app, or a pod, that runs `command` and has a TCP check on its first port. Failures count but never kill it.
fn checked(command: &str, network: &Network, is_pod: bool) -> AppSpec {
    let mut spec = if is_pod { crate::pods::pod() } else { app(command) };
    if let Some(pod) = &mut spec.run.pod {
        pod.containers.truncate(1);
        pod.containers[0].command = Some(PodCommand::Shell(command.to_owned()));
    }
    spec.run.network = network.clone();
    let tcp = check(HealthKind::Tcp { port: CheckPort::Index(0) });
    spec.policy.health_checks = vec![HealthCheck { grace_ms: 0, max_failures: 0, timeout_ms: 10_000, ..tcp }];
    spec
}

/// Waits until the instance's check fails with this cause, and asserts that it has never passed.
async fn fails_with(scheduler: &Scheduler, assignment: &Assignment, cause: &str) {
    wait_for(cause, || {
        let Some(ObservedState::Running { checks, .. }) = scheduler.seen(assignment.instance) else { return false };
        assert!(checks.iter().all(|it| it.first_success.is_none()), "expected {cause:?}: {checks:?}");
        checks.iter().any(|it| it.last_failure_cause.as_ref().is_some_and(|it| it.contains(cause)))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tcp_check_passes_only_if_the_container_listens() {
    if !docker_is_available() || !test_skip::has_root_for("finding the owner of a socket") {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let agent = RunningAgent::new(scheduler.args(dir.path()));
    let name = format!("ekiden-health-{}", scheduler.cluster);
    let named = Network::Container { name: name.clone(), labels: BTreeMap::new() };
    let (mut passing, mut failing, mut other_processes) = (Vec::new(), Vec::new(), Vec::new());
    for (network, is_pod) in [
        (Network::Bridge, false),
        (named, false),
        (Network::Host, false),
        (Network::Bridge, true),
        (Network::Host, true),
    ] {
        let idle = scheduler.launch(checked("exec sleep 1000", &network, is_pod));
        let server = if network == Network::Host {
            other_processes.push(std::net::TcpListener::bind(("127.0.0.1", idle.ports[0])).unwrap());
            failing.push((idle, "belongs to another process"));
            // A child process owns the socket.
            "httpd -f -p 127.0.0.1:${PORT0:-$EP_HOST_HTTP_API} -h /tmp & wait"
        } else {
            failing.push((idle, ""));
            "exec httpd -f -p 8080 -h /tmp"
        };
        passing.push(scheduler.launch(checked(server, &network, is_pod)));
    }
    for (address, cause) in [("3000", ":3000"), ("127.0.0.1:8080", "only on loopback (127.0.0.1)")] {
        let mut spec = checked(&format!("exec httpd -f -p {address} -h /tmp"), &Network::Bridge, false);
        failing.push((scheduler.launch(spec.clone()), cause));
        spec.policy.health_checks[0].kind =
            HealthKind::Http { path: "/".to_owned(), port: CheckPort::Index(0), tls: false, ignore_1xx: false };
        failing.push((scheduler.launch(spec), cause));
    }
    // This server closes each connection immediately, as the proxy does when nothing listens.
    passing.push(scheduler.launch(checked("exec nc -ll -p 8080 -e true", &Network::Bridge, false)));
    scheduler.assign(&passing);
    scheduler.assign(&failing.iter().map(|it| it.0.clone()).collect::<Vec<_>>());

    for it in &passing {
        wait_for("a passing check", || scheduler.health(it.instance) == Some(Health::Healthy)).await;
    }
    for (it, cause) in &failing {
        fails_with(&scheduler, it, cause).await;
    }
    agent.shut_down().await.unwrap();
    drop(scheduler);
    assert!(docker(&["network", "rm", &name]).0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn checks_follow_a_port_to_its_publish_address_even_after_that_changes() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let mut args = scheduler.args(dir.path());
    args.docker.publish_address = Some("127.0.0.2".to_owned());
    let agent = RunningAgent::new(args);
    let mut spec = checked(WEB, &Network::Bridge, false);
    let http = HealthKind::Http { path: "/ok".to_owned(), port: CheckPort::Index(0), tls: false, ignore_1xx: false };
    let http = HealthCheck { kind: http, ..spec.policy.health_checks[0].clone() };
    spec.policy.health_checks.push(http);
    let web = scheduler.launch(spec);
    scheduler.assign(std::slice::from_ref(&web));
    let is_healthy = || scheduler.health(web.instance) == Some(Health::Healthy);
    wait_for("passing checks", is_healthy).await;
    assert!(std::net::TcpStream::connect(("127.0.0.1", web.ports[0])).is_err(), "the node's address is closed");

    agent.shut_down().await.unwrap();
    scheduler.reports.lock().unwrap().seen.clear();
    let agent = RunningAgent::new(scheduler.args(dir.path()));
    wait_for("passing checks after the restart", is_healthy).await;
    agent.shut_down().await.unwrap();
}
