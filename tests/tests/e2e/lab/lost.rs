//! Replaces a permanently lost host under load, following the documented procedure. Run it with `make failover`.

use super::{Ends, Lab, N, address, does, named, web};
use crate::harness::cluster::{list, text};
use crate::harness::ekiden::ekiden;
use crate::harness::wait::figure;
use crate::harness::{Tool, eventually, have, http, seconds};
use serde_json::Value;
use std::fs;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

const APP: &str = "/used";

/// A client that continuously looks the app up in Consul and calls it.
#[derive(Default)]
struct User {
    over: AtomicBool,
    answered: AtomicU64,
    refused: AtomicU64,
}

impl User {
    fn go_on(&self, witness: u64) {
        let mut n = 0;
        while !self.over.load(Ordering::Relaxed) {
            let there = named(witness, APP).unwrap_or_default();
            n += 1;
            let one =
                there.iter().nth(n % there.len().max(1)).and_then(|(host, port)| format!("{host}:{port}").parse().ok());
            let is_answered = one.is_some_and(|it| http::get(it, "/env").is_ok_and(|it| it.status == 200));
            let count = if is_answered { &self.answered } else { &self.refused };
            count.fetch_add(1, Ordering::Relaxed);
            thread::sleep(Duration::from_millis(20));
        }
    }

    fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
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
    lab.ask("POST", "/v2/apps", &web(APP, 6)).expect("the app is accepted");
    eventually("all instances are running", seconds(60), || lab.trouble());
    let user = User::default();
    thread::scope(|scope| {
        let _ends = Ends(&user.over);
        does(&format!("off {lost}"));
        let here = address(lost, 0).ip().to_string();
        eventually("the replacements are healthy", seconds(60), || {
            let there = named(1, APP)?;
            if there.len() == 6 && there.iter().all(|it| it.0 != here) { Ok(()) } else { Err(format!("{there:?}")) }
        });
        scope.spawn(|| user.go_on(1));

        // Bring up an empty host with the old name and address.
        let own = lab.own(lost);
        fs::remove_file(format!("{own}/disk.img")).expect("remove the disk image");
        fs::remove_dir_all(format!("{own}/raft")).expect("remove Consul's Raft log");
        fs::remove_dir_all(format!("{own}/docker")).expect("remove Docker's data");
        does(&format!("on {lost}"));
        eventually("Docker responds", seconds(60), || engine_answers(&lab, lost));
        lab.load_images();
        // Replace the server: join a new one, then remove the lost one.
        let members = lab.ask("GET", "/v3/members", &Value::Null).expect("members");
        let gone = list(&members["members"])
            .find(|it| text(&it["address"]).starts_with(&here))
            .expect("the lost server is listed");
        let gone = gone["id"].as_u64().expect("a server id");
        lab.join(lost, "server", "member", &program);
        does(&format!("in 1 {program} --url http://{} member remove {gone}", address(1, 8080)));
        // Remove the lost node and join the host as a new one.
        does(&format!("in 1 {program} --url http://{} node forget machine-{lost} --yes", address(1, 8080)));
        lab.join(lost, "agent", "agent", &program);
        eventually("the cluster has three nodes again", seconds(60), || lab.trouble());
        lab.ask("PUT", &format!("/v2/apps{APP}?force=true"), &serde_json::json!({ "instances": 9 }))
            .expect("the change is accepted");
        eventually("the cluster converges on three hosts", seconds(120), || lab.trouble());
        let there = named(1, APP).expect("Consul responds");
        assert!(there.iter().any(|it| it.0 == here), "the new host runs instances: {there:?}");
        assert_eq!(user.refused(), 0, "no request failed during the replacement");
    });
    assert!(user.answered.load(Ordering::Relaxed) > 50, "the client sent enough requests");
    let (answered, refused) = (user.answered.load(Ordering::Relaxed), user.refused());
    figure("replacement of a lost host", format!("{answered} requests succeeded, {refused} failed"));
}

fn engine_answers(lab: &Lab, n: u64) -> Result<(), String> {
    let said =
        crate::harness::process::run("docker", &["--host", &format!("unix://{}/docker.sock", lab.own(n)), "info"]);
    if said.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&said.stderr).into_owned()) }
}
