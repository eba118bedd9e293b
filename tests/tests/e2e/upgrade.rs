//! A rolling upgrade, one process at a time, without failed requests.
//!
//! `EKIDEN_BEFORE` names the old binary, and `make upgrade` builds it. Without it, both binaries are the
//! current one, which tests a rolling restart.

mod released_clis;
mod without_certificates;

use crate::harness::cluster::{Cluster, Task};
use crate::harness::process::run;
use crate::harness::wait::print_measurement;
use crate::harness::world::World;
use crate::harness::{Tool, docker, eventually, have, http, seconds, web};
use serde_json::json;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Returns `EKIDEN_BEFORE` if it is a release without certificates, which has no `server init`.
fn release_without_certificates() -> Option<PathBuf> {
    let before = PathBuf::from(std::env::var_os("EKIDEN_BEFORE")?);
    (!run(&before, &["server", "init", "--help"]).status.success()).then_some(before)
}

#[test]
fn upgrade_and_downgrade_fail_no_request() {
    if !have(&[Tool::Docker]) {
        return;
    }
    if release_without_certificates().is_some() {
        test_skip::skip("a release without certificates cannot share a cluster with this one");
        return;
    }
    let mut world = World::<3>::before_an_upgrade();
    world.agent("node-1", "node-1", "");
    world.wait_for_nodes(1);
    let members = world.servers.each_ref().map(|it| it.cluster);
    let tasks = members[0].deploy(&web("/web", 2));
    let containers = docker::running(&world.id);
    let instances: Vec<SocketAddr> = tasks.iter().map(Task::address).collect();

    let over = AtomicBool::new(false);
    let n_asked = std::thread::scope(|scope| {
        let prober = scope.spawn(|| {
            let mut n_asked = 0;
            while !over.load(Ordering::Relaxed) {
                request_any(&members.map(|it| it.http), n_asked);
                http::get(instances[n_asked % 2], "/").expect("the service responds");
                n_asked += 1;
                // Leave CPU for the cluster.
                std::thread::sleep(Duration::from_millis(10));
            }
            n_asked
        });
        let upgraded = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            world.upgrade_server(0, true);
            write_until_states_agree(&members);
            world.upgrade_server(1, true);
            // A downgrade still works, because nothing has been written in a newer format yet.
            world.upgrade_server(1, false);
            world.upgrade_server(1, true);
            world.upgrade_server(2, true);
            world.upgrade_agent(0);
            world.wait_for_nodes(1);
            members[2].deploy(&web("/later", 1));
            // Servers compare at most once a minute, which a mere restart does not justify waiting for.
            if std::env::var_os("EKIDEN_BEFORE").is_some() {
                write_until_states_agree(&members);
            }
        }));
        over.store(true, Ordering::Relaxed);
        let n_asked = prober.join().expect("every request succeeds");
        upgraded.expect("the upgrade succeeds");
        n_asked
    });
    print_measurement("requests served during an upgrade", n_asked);
    let after = docker::running(&world.id);
    assert!(containers.iter().all(|(id, since)| after.get(id) == Some(since)), "{containers:?} {after:?}");
}

/// Writes definitions with settings through every server, until the servers have compared checksums of a state that
/// has some of them. Asserts that the checksums are equal.
fn write_until_states_agree(members: &[Cluster; 3]) {
    let read_state = || {
        let response = http::get(members[0].http, "/v3/snapshot").map_err(|error| error.to_string())?;
        control::snapshot::read(&response.body).map(|snapshot| snapshot.state).map_err(|error| error.to_string())
    };
    let mut n_written = 0;
    let mut write = || {
        for member in members.iter().cycle().take(12) {
            n_written += 1;
            let labels = json!({
                "team": "shop",
                "EKIDEN_INGRESS_0_HOST": "written.test",
                "EKIDEN_INGRESS_0_TLS": "off",
                "EKIDEN_DRAIN_TIMEOUT": format!("0{n_written}"),
                "EKIDEN_AUTOSCALE_MAX": "3",
                "EKIDEN_AUTOSCALE_CPU": "70",
                "EKIDEN_MISSPELLED": "kept",
            });
            let mut app = web("/written", 0);
            app["labels"] = labels;
            member.put("/written?force=true", &app);
        }
    };
    write();
    let written_at = eventually("the state is read", seconds(30), read_state).index();
    let sums = eventually("all servers report a checksum", seconds(120), || {
        write();
        std::thread::sleep(Duration::from_millis(500));
        let last = read_state()?.comparison().clone();
        if last.index > written_at && last.sums.len() == members.len() {
            Ok(last.sums)
        } else {
            Err(format!("{last:?}"))
        }
    });
    assert!(sums.values().all(|sum| Some(sum) == sums.values().next()), "{sums:?}");
    print_measurement("servers with equal state checksums", sums.len());
}

/// Sends a request like a client with a server list, trying the next server if a connection is refused. A truncated or
/// unavailable response fails the test.
fn request_any(members: &[SocketAddr; 3], first: usize) {
    for n in first..first + members.len() {
        let address = members[n % members.len()];
        let is_gone = || TcpStream::connect(address).is_err_and(|it| it.kind() == ErrorKind::ConnectionRefused);
        match http::get(address, "/v2/apps//web") {
            Ok(response) if response.status == 200 => return,
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => {}
            // Linux resets connections that arrive just as a listener closes.
            Err(error) if error.kind() == ErrorKind::ConnectionReset && is_gone() => {}
            Ok(response) => panic!("request {first} to server {}: {response}", n % members.len() + 1),
            Err(error) => panic!("request {first} to server {}: {error}", n % members.len() + 1),
        }
    }
    panic!("request {first}: no server is listening");
}
