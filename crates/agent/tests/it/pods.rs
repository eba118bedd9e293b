//! Tests of pods and networks on a real Docker daemon.

use crate::common::{IMAGE, RunningAgent, Scheduler, app, check, container_of, docker, docker_is_available, wait_for};
use model::protocol::ObservedState;
use model::{
    AppSpec, CheckPort, Health, HealthKind, HostPortSpec, Mount, Network, Pod, PodCommand, PodContainer, PodVolume,
    Protocol, ReadinessCheck, Resources, TerminationKind,
};
use std::collections::BTreeMap;
use std::time::Duration;

fn container(name: &str, command: &str, n_endpoints: u32) -> PodContainer {
    PodContainer {
        name: name.into(),
        image: IMAGE.into(),
        force_pull: false,
        command: Some(PodCommand::Shell(command.into())),
        resources: Resources { cpu_milli: 10, memory_bytes: 32 << 20, disk_bytes: 0 },
        env: BTreeMap::from([("WHO".to_owned(), name.to_owned())]),
        secret_env: BTreeMap::new(),
        user: None,
        n_endpoints,
        mounts: vec![Mount { volume: "shared".into(), path: "/shared".into(), read_only: name != "web" }],
        fetch: vec![],
        labels: BTreeMap::from([("tier".to_owned(), name.to_owned())]),
        kill_grace_ms: None,
        tty: false,
    }
}

/// Returns a pod with a web server and a sidecar that shares its volume.
pub(crate) fn pod() -> AppSpec {
    let mut spec = app("unused");
    spec.run.cmd = None;
    spec.run.image = String::new();
    spec.run.env.insert("ALL".into(), "pod".into());
    spec.run.ports[0].name = Some("http-api".into());
    let web = "echo written by $WHO > /shared/ok; exec httpd -f -p 8080 -h /shared";
    let side = "while ! test -f /shared/ok; do sleep 0.1; done; exec sleep 1000";
    let volumes = vec![PodVolume { name: "shared".into(), host_path: None, secret: None }];
    spec.run.pod = Some(Pod { containers: vec![container("web", web, 1), container("side", side, 0)], volumes });
    let http = HealthKind::Http { path: "/ok".into(), port: CheckPort::Index(0), ignore_1xx: false, tls: false };
    let command = HealthKind::Command { value: "test $WHO = side".into(), is_exec: false };
    spec.policy.health_checks = vec![check(http), model::HealthCheck { container: "side".into(), ..check(command) }];
    spec
}

fn inspect(name: &str, format: &str) -> String {
    docker(&["inspect", "--format", format, name]).1
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pod_lifecycle_with_adoption() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let agent = RunningAgent::new(scheduler.args(dir.path()));
    let it = scheduler.launch(pod());
    scheduler.assign(std::slice::from_ref(&it));
    wait_for("health", || scheduler.health(it.instance) == Some(Health::Healthy)).await;
    let Some(ObservedState::Running { ip, .. }) = scheduler.seen(it.instance) else { panic!() };
    assert!(ip.is_some_and(|it| it.starts_with("172.")));
    assert_eq!(scheduler.containers().len(), 3);

    let main = container_of(it.instance);
    let (web, side) = (format!("{main}.web"), format!("{main}.side"));
    let (_, env) = docker(&["exec", &side, "env"]);
    let port = it.ports[0];
    for expect in [
        "ALL=pod".to_owned(),
        "WHO=side".to_owned(),
        "MARATHON_CONTAINER_ID=side".to_owned(),
        "ENDPOINT_HTTP_API=8080".to_owned(),
        format!("EP_HOST_HTTP_API={port}"),
        "EP_CONTAINER_HTTP_API=8080".to_owned(),
    ] {
        assert!(env.lines().any(|it| it == expect), "{expect} in {env}");
    }
    assert_eq!(docker(&["exec", &side, "cat", "/shared/ok"]).1, "written by web");
    assert!(!docker(&["exec", &side, "sh", "-c", "echo x > /shared/no"]).0, "the mount is read-only");
    assert_eq!(inspect(&side, "{{.Config.Labels.tier}}"), "side");

    agent.kill().await;
    let before = scheduler.containers();
    scheduler.reports.lock().unwrap().seen.clear();
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    wait_for("adoption", || scheduler.health(it.instance) == Some(Health::Healthy)).await;
    assert_eq!(scheduler.containers(), before);

    assert!(docker(&["kill", &side]).0);
    let end = scheduler.ended(it.instance).await;
    assert_eq!((end.kind, end.exit_code), (TerminationKind::Failed, Some(137)));
    assert_eq!(end.message, "container side: exited with code 137 (signal KILL)");
    wait_for("the other containers to stop", || inspect(&web, "{{.State.Running}}") == "false").await;
    wait_for("the network container to stop", || inspect(&main, "{{.State.Running}}") == "false").await;
    assert_eq!(scheduler.containers().len(), 3, "the pod stays until its removal is requested");
    scheduler.stop(it.instance);
    wait_for("removal", || scheduler.is_removed(it.instance)).await;
    assert_eq!(scheduler.containers(), [] as [&str; 0]);
    let left = std::fs::read_dir(dir.path().join("sandboxes")).unwrap().count();
    assert_eq!(left, 0, "the shared directory was removed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_pod_leaves_no_containers() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let with = |edit: fn(&mut PodContainer)| {
        let mut spec = pod();
        edit(&mut spec.run.pod.as_mut().unwrap().containers[1]);
        scheduler.launch(spec)
    };
    let no_image = with(|it| it.image = "127.0.0.1:1/no-such-image:1".into());
    let no_name = with(|it| it.image = String::new());
    let no_program = with(|it| {
        it.command = Some(PodCommand::Argv { argv: vec!["/bin/none".into()], override_entrypoint: true });
    });
    let no_volume = with(|it| it.mounts[0].volume = "none".into());
    for (it, message) in [
        (&no_image, "image 127.0.0.1:1/no-such-image:1"),
        (&no_name, "container side of pod /test/web has no image"),
        (&no_program, "container side: "),
        (&no_volume, "container 'side' mounts volume 'none'"),
    ] {
        scheduler.assign(std::slice::from_ref(it));
        let end = scheduler.ended(it.instance).await;
        assert_eq!(end.kind, TerminationKind::NotStarted, "{end:?}");
        assert!(end.message.contains(message), "{:?} should contain {message:?}", end.message);
    }
    wait_for("cleanup of failed starts", || scheduler.containers().is_empty()).await;

    let it = scheduler.launch(pod());
    scheduler.assign(std::slice::from_ref(&it));
    wait_for("health", || scheduler.health(it.instance) == Some(Health::Healthy)).await;
    docker(&["rm", "-f", &container_of(it.instance)]);
    let end = scheduler.ended(it.instance).await;
    // The agent sees the container as either exited or already removed.
    assert!(end.message.contains("the pod's network container"), "{end:?}");
    scheduler.stop(it.instance);
    wait_for("removal", || scheduler.is_removed(it.instance)).await;
    assert_eq!(scheduler.containers(), [] as [&str; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pod_uses_host_network_and_container_grace_period() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let mut spec = pod();
    spec.run.network = Network::Host;
    spec.policy.health_checks.remove(0);
    let containers = &mut spec.run.pod.as_mut().unwrap().containers;
    containers[0].command = Some(PodCommand::Shell(
        "trap 'sleep 2; echo done > /shared/done; exit 0' TERM; echo > /shared/ok; while true; do sleep 0.1; done"
            .into(),
    ));
    containers[0].kill_grace_ms = Some(20_000);
    containers[0].labels.insert("ekiden.node".into(), "forged".into());
    let it = scheduler.launch(spec);
    scheduler.assign(std::slice::from_ref(&it));
    wait_for("health", || scheduler.health(it.instance) == Some(Health::Healthy)).await;
    let web = format!("{}.web", container_of(it.instance));
    assert_eq!(inspect(&web, "{{.HostConfig.NetworkMode}}"), "host");
    let (_, env) = docker(&["exec", &web, "env"]);
    assert!(env.contains(&format!("ENDPOINT_HTTP_API={}", it.ports[0])) && !env.contains("EP_CONTAINER"), "{env}");
    // The assignment's one-second grace period would have killed it before it finished.
    scheduler.stop(it.instance);
    let history =
        || scheduler.reports.lock().unwrap().history.iter().any(|(_, it)| matches!(it.seen, ObservedState::Ended(_)));
    wait_for("the pod to stop", history).await;
    wait_for("removal", || scheduler.is_removed(it.instance)).await;
    let book = scheduler.reports.lock().unwrap();
    let end = book.history.iter().find_map(|(_, it)| match &it.seen {
        ObservedState::Ended(end) => Some(end.clone()),
        _ => None,
    });
    assert_eq!(end.map(|it| it.kind), Some(TerminationKind::Killed));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn creates_and_joins_named_network() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let name = format!("ekiden-test-{}", scheduler.cluster);
    let mut spec = app("mkdir -p /tmp/www; echo fine > /tmp/www/ok; exec httpd -f -p $PORT0 -h /tmp/www");
    spec.run.network = Network::Container { name: name.clone(), labels: BTreeMap::new() };
    spec.run.ports[0].container_port = 0;
    spec.run.ports[0].protocol = Protocol::Both;
    let port = || HealthKind::Http { path: "/ok".into(), port: CheckPort::Index(0), ignore_1xx: false, tls: false };
    spec.policy.health_checks = vec![check(port())];
    let mut inside = spec.clone();
    inside.run.cmd = Some("mkdir -p /tmp/www; echo fine > /tmp/www/ok; exec httpd -f -p 8080 -h /tmp/www".into());
    inside.run.ports[0].container_port = 8080;
    inside.run.ports[0].host_port = HostPortSpec::None;
    let mut no_ipv6 = inside.clone();
    no_ipv6.policy.health_checks[0].ipv6 = true;
    no_ipv6.policy.health_checks[0].grace_ms = 0;
    no_ipv6.policy.health_checks[0].max_failures = 0;
    let launched: Vec<_> = [spec.clone(), inside, no_ipv6].into_iter().map(|it| scheduler.launch(it)).collect();
    scheduler.assign(&launched);
    for it in &launched[..2] {
        wait_for("health", || scheduler.health(it.instance) == Some(Health::Healthy)).await;
    }
    let subnet = docker(&["network", "inspect", "--format", "{{(index .IPAM.Config 0).Subnet}} {{.Labels}}", &name]).1;
    assert!(subnet.ends_with("map[ekiden.network:made]"), "{subnet}");
    let prefix: String = subnet.split('.').take(2).collect::<Vec<_>>().join(".");
    let Some(ObservedState::Running { ip: Some(ip), .. }) = scheduler.seen(launched[0].instance) else { panic!() };
    assert!(ip.starts_with(&prefix), "{ip} in {subnet}");
    let id = container_of(launched[0].instance);
    let ports = inspect(&id, "{{range $port, $to := .NetworkSettings.Ports}}{{$port}} {{end}}");
    let host = launched[0].ports[0];
    assert_eq!(ports.trim(), format!("{host}/tcp {host}/udp"));
    wait_for("a failed check", || scheduler.health(launched[2].instance) == Some(Health::Unhealthy)).await;
    let Some(ObservedState::Running { checks, .. }) = scheduler.seen(launched[2].instance) else { panic!() };
    let cause = "the instance has no IPv6 address: its Docker network does not assign one";
    assert_eq!(checks[0].last_failure_cause.as_deref(), Some(cause));

    let mut hostile = spec;
    hostile.run.network = Network::Container { name: "host".into(), labels: BTreeMap::new() };
    let refused = scheduler.launch(hostile);
    scheduler.assign(std::slice::from_ref(&refused));
    assert!(scheduler.ended(refused.instance).await.message.contains("is not a valid Docker network name"));
    for it in &launched {
        scheduler.stop(it.instance);
    }
    for it in &launched {
        wait_for("removal", || scheduler.is_removed(it.instance)).await;
    }
    assert!(docker(&["network", "rm", &name]).0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn polls_readiness_until_ready() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let web = "mkdir -p /tmp/www; httpd -p 8080 -h /tmp/www; sleep 1; echo fine > /tmp/www/ok; exec sleep 1000";
    let mut spec = app(web);
    spec.run.ports[0].name = Some("http".into());
    spec.policy.readiness_checks = vec![ReadinessCheck {
        name: "ready".into(),
        tls: false,
        path: "/ok".into(),
        port_name: "http".into(),
        interval_ms: 5_000,
        timeout_ms: 1_000,
        codes: vec![200],
        keep_response: true,
    }];
    let it = scheduler.launch(spec);
    scheduler.assign(std::slice::from_ref(&it));
    let readiness = || match scheduler.seen(it.instance) {
        Some(ObservedState::Running { readiness, .. }) => readiness,
        _ => model::Readiness::default(),
    };
    wait_for("a not-ready response", || readiness().response.is_some_and(|it| it.status == 404)).await;
    assert!(!readiness().ready);
    wait_for("readiness", || readiness().ready).await;
    let response = readiness().response.unwrap();
    assert_eq!((response.status, response.body.as_str()), (200, "fine\n"));
    tokio::time::sleep(Duration::from_millis(100)).await;
    scheduler.stop(it.instance);
    wait_for("removal", || scheduler.is_removed(it.instance)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn completes_partially_created_pod() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let agent = RunningAgent::new(scheduler.args(dir.path()));
    // The first pod builds the pause image if needed.
    let first = scheduler.launch(pod());
    scheduler.assign(std::slice::from_ref(&first));
    wait_for("the first pod", || scheduler.is_running(first.instance)).await;
    agent.kill().await;
    let it = scheduler.launch(pod());
    let id = it.instance.to_string();
    let label = |key: &str, value: &str| format!("--label={key}={value}");
    let cluster = label(agent::LABEL_CLUSTER, &scheduler.cluster.to_string());
    let (node, instance) = (label(agent::LABEL_NODE, "test-node"), label(agent::LABEL_INSTANCE, &id));
    let members = label(agent::LABEL_POD, "web,side");
    assert!(docker(&["run", "-d", "--name", &id, &cluster, &node, &instance, &members, "ekiden-pause:1"]).0);
    let web = (format!("{id}.web"), label(agent::LABEL_CONTAINER, "web"));
    assert!(docker(&["create", "--name", &web.0, &cluster, &node, &instance, &web.1, IMAGE, "sleep", "1000"]).0);
    scheduler.assign(std::slice::from_ref(&it));
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    wait_for("the partially created pod", || scheduler.is_running(it.instance)).await;
    assert_eq!(scheduler.containers().len(), 6);
    for it in [&first, &it] {
        scheduler.stop(it.instance);
        wait_for("removal", || scheduler.is_removed(it.instance)).await;
    }
    assert_eq!(scheduler.containers(), [] as [&str; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn health_check_uses_ipv6_address() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let name = format!("ekiden-test6-{}", scheduler.cluster);
    let cluster = scheduler.cluster.to_string();
    let subnet = format!("fd00:{}:{}:{}::/64", &cluster[..4], &cluster[4..8], &cluster[8..]);
    if !docker(&["network", "create", "--ipv6", "--subnet", &subnet, &name]).0 {
        test_skip::skip("this Docker daemon cannot create IPv6 networks");
        return;
    }
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let mut spec = app("mkdir -p /tmp/www; echo fine > /tmp/www/ok; exec httpd -f -p [::]:8080 -h /tmp/www");
    spec.run.network = Network::Container { name: name.clone(), labels: BTreeMap::new() };
    let kind = HealthKind::Http { path: "/ok".into(), port: CheckPort::Index(0), ignore_1xx: false, tls: false };
    spec.policy.health_checks = vec![model::HealthCheck { ipv6: true, ..check(kind) }];
    let it = scheduler.launch(spec);
    scheduler.assign(std::slice::from_ref(&it));
    wait_for("health", || scheduler.health(it.instance) == Some(Health::Healthy)).await;
    scheduler.stop(it.instance);
    wait_for("removal", || scheduler.is_removed(it.instance)).await;
    assert!(docker(&["network", "rm", &name]).0);
}
