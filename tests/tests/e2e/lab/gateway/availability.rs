//! Requests succeed while apps, nodes, gateways and servers change or fail.

use super::hosts::{Hosts, host_of, output_of};
use super::load::{Generator, without_failures};
use crate::harness::process::Process;
use crate::harness::wait::print_measurement;
use crate::harness::{Tool, eventually, http, seconds};
use crate::lab::{N, StopOnDrop, address, lab_command};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const WEB: &str = "/lab/web";
const HTTP: &str = "http://plain.lab.test";
const HTTPS: &str = "https://web.lab.test";

/// Returns the app file of the HTTP echo app with three instances. `extra` holds more keys.
fn web(image: &str, version: u32, extra: &str) -> String {
    format!(
        "project: lab
apps:
  web:
    image: {image}
    run: [python, /echo.py, http]
    instances: 3
    cpus: 0.05
    mem: 128MiB
    env: {{ VERSION: v{version} }}
    ports: {{ http: {{ port: 8080, host: 0, appProtocol: http }} }}
    health: {{ http: /, interval: 1s, timeout: 10s, grace: 120s, max_failures: 30 }}
    place: {{ spread: hostname }}
    ingress:
      - {{ host: web.lab.test, tls: {{ secret: lab/certificate }} }}
      - {{ host: plain.lab.test, tls: off }}
    {extra}
"
    )
}

/// Forms a cluster in which every host runs one instance and serves both routes. Also returns the image.
fn serve(extra: &str) -> (Hosts, String) {
    let hosts = Hosts::form();
    let image = hosts.load_echo_image();
    hosts.deploy(&web(&image, 1, extra));
    for edge in 1..=N {
        hosts.wait_for(edge, HTTPS);
        assert_reaches_every_host(&hosts, edge);
    }
    (hosts, image)
}

fn assert_reaches_every_host(hosts: &Hosts, edge: u64) {
    let mut nodes = BTreeSet::new();
    eventually(&format!("host {edge} forwards to every host"), seconds(30), || {
        // Concurrent requests reach remote instances even if an idle gateway prefers its own.
        let urls = format!("{HTTPS}/?ms=100&n=[1-9]");
        let headers = output_of(hosts.curl(edge).args(["--parallel", "--dump-header", "-", &urls]));
        nodes.extend(headers.lines().filter_map(|it| it.strip_prefix("x-node: ")).map(str::to_owned));
        if nodes.len() as u64 == N { Ok(()) } else { Err(format!("{nodes:?}")) }
    });
}

fn task_ids(hosts: &Hosts) -> BTreeSet<String> {
    hosts.api().tasks(WEB).into_iter().map(|it| it.id).collect()
}

/// Starts a second gateway on the host's data directory, and waits until the first one has exited.
fn upgrade_gateway(hosts: &Hosts, n: u64) {
    let old = hosts.pid(n, "gateway");
    hosts.start_gateway(n);
    Hosts::wait_for_exit(n, &old);
}

/// Counts how often a host's gateways have logged that they are without a server for longer than an election takes.
fn outages(hosts: &Hosts, n: u64) -> usize {
    let log = std::fs::read_to_string(format!("{}/gateway.log", hosts.lab.host_dir(n))).expect("the gateway's log");
    log.matches("no server has accepted the gateway").count()
}

#[test]
#[ignore = "needs lab hosts: make gateway"]
fn no_request_fails_during_changes() {
    let (hosts, image) = serve("");
    let generators = [Generator::Wrk(1, HTTP), Generator::H2load(2, HTTPS)];
    let check = |what, action: &dyn Fn()| without_failures(&hosts, what, &generators, action);

    check("rolling update", &|| {
        let old = task_ids(&hosts);
        hosts.deploy(&web(&image, 2, ""));
        assert!(task_ids(&hosts).is_disjoint(&old));
    });
    check("scale-down", &|| {
        hosts.cli("app scale /lab/web 1 --wait");
        hosts.api().settled(WEB, 1);
    });
    let drained = host_of(&hosts.api().tasks(WEB)[0]);
    check("node drain", &|| {
        hosts.cli(&format!("node drain machine-{drained}"));
        assert_ne!(host_of(&hosts.api().settled(WEB, 1)[0]), drained);
    });
    hosts.cli(&format!("node uncordon machine-{drained}"));
    hosts.cli("app scale /lab/web 3 --wait");
    check("upgrade of every gateway", &|| (1..=N).for_each(|n| upgrade_gateway(&hosts, n)));
    check("loss of all servers", &|| {
        let before: Vec<usize> = (1..=N).map(|n| outages(&hosts, n)).collect();
        (1..=N).for_each(|n| hosts.kill(n, "server"));
        for (n, before) in (1..=N).zip(before) {
            eventually(&format!("the gateway of host {n} reports the outage"), seconds(60), || {
                if outages(&hosts, n) > before { Ok(()) } else { Err("no new warning") }
            });
        }
    });

    hosts.kill(2, "gateway");
    hosts.start_gateway(2);
    hosts.wait_for(2, HTTPS);
    assert_reaches_every_host(&hosts, 2);
    check("gateway restarted from its saved table", &|| ());
}

#[test]
#[ignore = "needs lab hosts: make gateway"]
fn an_instance_stays_reachable_while_only_its_agent_is_lost() {
    let (hosts, _) = serve("unreachableStrategy: disabled");
    hosts.cli("app scale /lab/web 1 --wait");
    let lost = host_of(&hosts.api().settled(WEB, 1)[0]);
    let generators = [Generator::Wrk(lost % N + 1, HTTP), Generator::H2load(lost, HTTPS)];
    without_failures(&hosts, "loss of an agent", &generators, || {
        hosts.kill(lost, "agent");
        eventually("the node is lost", seconds(120), || {
            let node = hosts.api().get(&format!("/v3/nodes/machine-{lost}"));
            if node["status"] == "lost" { Ok(()) } else { Err(node) }
        });
    });
    assert!(hosts.cli("route list").contains("instances only on lost nodes"));
}

#[test]
#[ignore = "needs lab hosts: make gateway"]
fn errors_stop_soon_after_a_power_cut() {
    let (hosts, _) = serve("");
    // Without the leader, nothing can tell the edge that the host is gone.
    let lost = hosts.leader();
    let edge = lost % N + 1;
    let send = |method: &str| {
        let request = format!(
            "{method} /?ms=100 HTTP/1.1\r\nhost: plain.lab.test\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
        );
        let sent = Instant::now();
        let is_ok = http::exchange(address(edge, 80), request.as_bytes()).is_ok_and(|it| it.status == 200);
        (sent, Instant::now(), is_ok)
    };
    let stop = AtomicBool::new(false);
    let (cut, results) = std::thread::scope(|scope| {
        let guard = StopOnDrop(&stop);
        // Each request has its own thread, so that a stalled one does not reduce the load.
        let sender = scope.spawn(|| {
            let methods = ["GET", "POST"].into_iter().cycle().take_while(|_| !stop.load(Ordering::Relaxed));
            let start = |method| {
                std::thread::sleep(Duration::from_millis(20));
                scope.spawn(move || send(method))
            };
            methods.map(start).collect::<Vec<_>>()
        });
        std::thread::sleep(seconds(2));
        // `off` begins with the same step, but returns much later.
        lab_command(&format!("cut {lost}"));
        let cut = Instant::now();
        lab_command(&format!("off {lost}"));
        std::thread::sleep(seconds(20));
        drop(guard);
        let requests = sender.join().expect("the sender");
        (cut, requests.into_iter().map(|it| it.join().expect("a request")).collect::<Vec<_>>())
    });

    let errors: Vec<Instant> = results.iter().filter(|it| !it.2).map(|it| it.1).collect();
    let last = errors.iter().max().map_or(Duration::ZERO, |it| it.saturating_duration_since(cut));
    let slowest = results.iter().map(|it| it.1 - it.0).max().unwrap_or_default();
    let (failed, total) = (errors.len(), results.len());
    let summary =
        format!("{failed} of {total} requests failed, the last after {last:.2?}; the slowest took {slowest:.2?}");
    print_measurement("power cut", &summary);
    assert!(last <= seconds(2), "{summary}");
    without_failures(&hosts, "after a power cut", &[Generator::Wrk(edge, HTTP), Generator::H2load(edge, HTTPS)], || ());
}

#[test]
#[ignore = "needs lab hosts: make gateway"]
fn traefik_follows_the_feed_through_an_update() {
    const DELAY: &str = "stopDelay: 8s";
    let (hosts, image) = serve(DELAY);
    // Traefik must reach the instances without the gateways.
    (1..=N).for_each(|n| hosts.kill(n, "gateway"));
    let endpoint = format!("--providers.http.endpoint=http://{}/v3/routes?format=traefik", address(1, 8080));
    let args = ["--entrypoints.web.address=:80", "--global.checknewversion=false", &endpoint];
    let _traefik = Process::start("traefik", &Tool::Traefik.path(), &args, &hosts.scratch.path("traefik.log"));
    // Traefik runs in the client's namespace, which stands in for edge 0.
    hosts.scratch.write("hosts-0", "127.0.0.1 plain.lab.test\n");
    hosts.wait_for(0, HTTP);

    let old = task_ids(&hosts);
    without_failures(&hosts, "rolling update behind Traefik", &[Generator::Wrk(0, HTTP)], || {
        hosts.deploy(&web(&image, 2, DELAY));
    });
    assert!(task_ids(&hosts).is_disjoint(&old));
}
