//! A cluster gets another program, one process after the other, and nobody notices.
//!
//! The program before is the one that `EKIDEN_BEFORE` names: `make upgrade FROM=COMMIT` builds it. Without that it is this
//! one too, and what is shown is that every process can be stopped and started while others answer.

mod without_certificates;

use crate::harness::cluster::Task;
use crate::harness::process::run;
use crate::harness::wait::figure;
use crate::harness::world::World;
use crate::harness::{Tool, docker, have, http, web};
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
fn a_cluster_is_upgraded_and_taken_back_while_every_request_is_answered() {
    if !have(&[Tool::Docker]) {
        return;
    }
    if release_without_certificates().is_some() {
        eprintln!("skipped: a release without certificates cannot share a cluster with this one");
        return;
    }
    let mut world = World::<3>::before_an_upgrade();
    world.agent("node-1", "node-1", "");
    world.has_nodes(1);
    let members = world.members.each_ref().map(|it| it.cluster);
    let tasks = members[0].deploy(&web("/web", 2));
    let containers = docker::running(&world.id);
    let instances: Vec<SocketAddr> = tasks.iter().map(Task::address).collect();

    let over = AtomicBool::new(false);
    let n_asked = std::thread::scope(|scope| {
        let prober = scope.spawn(|| {
            let mut n_asked = 0;
            while !over.load(Ordering::Relaxed) {
                ask_one_of(&members.map(|it| it.http), n_asked);
                http::get(instances[n_asked % 2], "/").expect("the service answers");
                n_asked += 1;
                // The machine has more to do than this.
                std::thread::sleep(Duration::from_millis(10));
            }
            n_asked
        });
        let upgraded = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            world.upgrade_member(0, true);
            world.upgrade_member(1, true);
            // Somebody is not content with it, and goes back: nothing was written yet that the one before could not read.
            world.upgrade_member(1, false);
            world.upgrade_member(1, true);
            world.upgrade_member(2, true);
            world.upgrade_agent(0);
            world.has_nodes(1);
            members[2].deploy(&web("/later", 1));
        }));
        over.store(true, Ordering::Relaxed);
        let n_asked = prober.join().expect("every request is answered");
        upgraded.expect("it is upgraded");
        n_asked
    });
    figure("requests answered during an upgrade", n_asked);
    let after = docker::running(&world.id);
    assert!(containers.iter().all(|(id, since)| after.get(id) == Some(since)), "{containers:?} {after:?}");
}

/// Asks as a client with a list of members does: where nobody listens it takes the next one. An answer that breaks off, or
/// says that it cannot be done now, is a failure.
fn ask_one_of(members: &[SocketAddr; 3], first: usize) {
    for n in first..first + members.len() {
        let address = members[n % members.len()];
        let is_gone = || TcpStream::connect(address).is_err_and(|it| it.kind() == ErrorKind::ConnectionRefused);
        match http::get(address, "/v2/apps//web") {
            Ok(answer) if answer.status == 200 => return,
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => {}
            // Linux resets who connects in the microseconds in which a listener closes.
            Err(error) if error.kind() == ErrorKind::ConnectionReset && is_gone() => {}
            Ok(answer) => panic!("request {first} to member {}: {answer}", n % members.len() + 1),
            Err(error) => panic!("request {first} to member {}: {error}", n % members.len() + 1),
        }
    }
    panic!("request {first}: no member listens");
}
