//! Replaces a permanently lost host under load, following the documented procedure. Run it with `make failover`.

use super::{Lab, N, StopOnDrop, address, consul_endpoints, lab_command, web};
use crate::harness::cluster::{list, text};
use crate::harness::ekiden::ekiden;
use crate::harness::wait::print_measurement;
use crate::harness::{Tool, eventually, have, http, seconds};
use serde_json::Value;
use std::fs;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

const APP: &str = "/used";

/// A client that continuously looks the app up in Consul and calls it.
#[derive(Default)]
struct ConsulClient {
    over: AtomicBool,
    succeeded: AtomicU64,
    failed: AtomicU64,
}

impl ConsulClient {
    fn run(&self, witness: u64) {
        let mut n = 0;
        while !self.over.load(Ordering::Relaxed) {
            let there = consul_endpoints(witness, APP).unwrap_or_default();
            n += 1;
            let one =
                there.iter().nth(n % there.len().max(1)).and_then(|(host, port)| format!("{host}:{port}").parse().ok());
            let is_ok = one.is_some_and(|it| http::get(it, "/env").is_ok_and(|it| it.status == 200));
            let count = if is_ok { &self.succeeded } else { &self.failed };
            count.fetch_add(1, Ordering::Relaxed);
            thread::sleep(Duration::from_millis(20));
        }
    }

    fn failed(&self) -> u64 {
        self.failed.load(Ordering::Relaxed)
    }
}

#[test]
#[ignore = "needs the lab hosts and disrupts them: make failover"]
fn replaces_lost_host_without_failed_requests() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Faketime]) {
        return;
    }
    let (lab, program) = (Lab::form(), ekiden().display().to_string());
    let lost = N;
    lab.request("POST", "/v2/apps", &web(APP, 6)).expect("the app is accepted");
    eventually("all instances are running", seconds(60), || lab.check_converged());
    let user = ConsulClient::default();
    thread::scope(|scope| {
        let _ends = StopOnDrop(&user.over);
        lab_command(&format!("off {lost}"));
        let here = address(lost, 0).ip().to_string();
        eventually("the replacements are healthy", seconds(60), || {
            let there = consul_endpoints(1, APP)?;
            if there.len() == 6 && there.iter().all(|it| it.0 != here) { Ok(()) } else { Err(format!("{there:?}")) }
        });
        scope.spawn(|| user.run(1));

        // Bring up an empty host with the old name and address.
        let own = lab.host_dir(lost);
        fs::remove_file(format!("{own}/disk.img")).expect("remove the disk image");
        fs::remove_dir_all(format!("{own}/raft")).expect("remove Consul's Raft log");
        fs::remove_dir_all(format!("{own}/docker")).expect("remove Docker's data");
        lab_command(&format!("on {lost}"));
        eventually("Docker responds", seconds(60), || docker_responds(&lab, lost));
        lab.load_images();
        // Replace the server: join a new one, then remove the lost one.
        let members = lab.request("GET", "/v3/members", &Value::Null).expect("members");
        let gone = list(&members["members"])
            .find(|it| text(&it["address"]).starts_with(&here))
            .expect("the lost server is listed");
        let gone = gone["id"].as_u64().expect("a server id");
        lab.join(lost, "server", "member", &program);
        lab_command(&format!("in 1 {program} --url http://{} server remove {gone}", address(1, 8080)));
        // Remove the lost node and join the host as a new one.
        lab_command(&format!("in 1 {program} --url http://{} node remove machine-{lost} --yes", address(1, 8080)));
        lab.join(lost, "agent", "agent", &program);
        eventually("the cluster has three nodes again", seconds(60), || lab.check_converged());
        lab.request("PUT", &format!("/v2/apps{APP}?force=true"), &serde_json::json!({ "instances": 9 }))
            .expect("the change is accepted");
        eventually("the cluster converges on three hosts", seconds(120), || lab.check_converged());
        let there = consul_endpoints(1, APP).expect("Consul responds");
        assert!(there.iter().any(|it| it.0 == here), "the new host runs instances: {there:?}");
        assert_eq!(user.failed(), 0, "no request failed during the replacement");
    });
    assert!(user.succeeded.load(Ordering::Relaxed) > 50, "the client sent enough requests");
    let (succeeded, failed) = (user.succeeded.load(Ordering::Relaxed), user.failed());
    print_measurement("replacement of a lost host", format!("{succeeded} requests succeeded, {failed} failed"));
}

fn docker_responds(lab: &Lab, n: u64) -> Result<(), String> {
    let output =
        crate::harness::process::run("docker", &["--host", &format!("unix://{}/docker.sock", lab.host_dir(n)), "info"]);
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
}
