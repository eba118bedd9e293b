//! A machine is lost for good while its apps are used, and an empty one takes its place, as `docs/operations.md` has it:
//! `make failover`.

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

/// Who asks Consul where the app is, and goes there, all the time.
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
#[ignore = "breaks machines that it needs first: make failover"]
fn an_empty_machine_takes_the_place_of_one_that_is_lost_for_good() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Faketime]) {
        return;
    }
    let (lab, program) = (Lab::form(), ekiden().display().to_string());
    let lost = N;
    lab.ask("POST", "/v2/apps", &web(APP, 6)).expect("it is taken");
    eventually("all instances are there", seconds(60), || lab.trouble());
    let user = User::default();
    thread::scope(|scope| {
        let _ends = Ends(&user.over);
        does(&format!("off {lost}"));
        let here = address(lost, 0).ip().to_string();
        eventually("others serve", seconds(60), || {
            let there = named(1, APP)?;
            if there.len() == 6 && there.iter().all(|it| it.0 != here) { Ok(()) } else { Err(format!("{there:?}")) }
        });
        scope.spawn(|| user.go_on(1));

        // A new machine under the old one's name and address, with nothing on it.
        let own = lab.own(lost);
        fs::remove_file(format!("{own}/disk.img")).expect("its disk");
        fs::remove_dir_all(format!("{own}/raft")).expect("its Consul's log");
        fs::remove_dir_all(format!("{own}/docker")).expect("its engine's images");
        does(&format!("on {lost}"));
        eventually("its engine answers", seconds(60), || engine_answers(&lab, lost));
        lab.load_images();
        // Replacing a member: another one joins, and the lost one is removed.
        let members = lab.ask("GET", "/v3/members", &Value::Null).expect("members");
        let gone = list(&members["members"]).find(|it| text(&it["address"]).starts_with(&here)).expect("it is listed");
        let gone = gone["id"].as_u64().expect("its number");
        lab.join(lost, "server", "member", &program);
        does(&format!("in 1 {program} --url http://{} member remove {gone}", address(1, 8080)));
        // Its node never returns, and the machine gets one of its own.
        does(&format!("in 1 {program} --url http://{} node forget machine-{lost} --yes", address(1, 8080)));
        lab.join(lost, "agent", "agent", &program);
        eventually("the machine is one of three again", seconds(60), || lab.trouble());
        lab.ask("PUT", &format!("/v2/apps{APP}?force=true"), &serde_json::json!({ "instances": 9 }))
            .expect("it is taken");
        eventually("all is as wanted, on three machines", seconds(120), || lab.trouble());
        let there = named(1, APP).expect("Consul answers");
        assert!(there.iter().any(|it| it.0 == here), "the new machine has some: {there:?}");
        assert_eq!(user.refused(), 0, "nobody was refused while the machine was replaced");
    });
    assert!(user.answered.load(Ordering::Relaxed) > 50, "there was a user");
    let (answered, refused) = (user.answered.load(Ordering::Relaxed), user.refused());
    figure("a machine was lost for good and replaced", format!("{answered} requests answered, {refused} refused"));
}

/// Whether a machine's engine answers.
fn engine_answers(lab: &Lab, n: u64) -> Result<(), String> {
    let said =
        crate::harness::process::run("docker", &["--host", &format!("unix://{}/docker.sock", lab.own(n)), "info"]);
    if said.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&said.stderr).into_owned()) }
}
