//! What is bad and costs nobody an instance: `make failover`. A node that is given up too soon is a storm of new containers.

use super::failover::leader;
use super::{Lab, N, does, web};
use crate::harness::cluster::{list, text};
use crate::harness::wait::figure;
use crate::harness::{Tool, eventually, have, seconds};
use serde_json::Value;
use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

/// The instances that there are. While they are asked for, members may be slow.
fn instances(lab: &Lab) -> BTreeSet<String> {
    let tasks = eventually("somebody answers", seconds(60), || lab.ask("GET", "/v2/tasks", &Value::Null));
    // A node may be given up and be back between two answers.
    for it in 1..=N {
        let said = std::fs::read_to_string(format!("{}/server.log", lab.own(it))).expect("a member's log");
        assert_eq!(said.lines().find(|it| it.contains("node lost")), None, "member {it}");
    }
    list(&tasks["tasks"]).map(|it| text(&it["id"]).to_owned()).collect()
}

/// Who was well for so long is waited for least of all: each trouble comes out of the blue.
const WELL_FOR: Duration = Duration::from_secs(65);

/// What a virtual machine may stand still for while it is moved. After two seconds it is taken for lost.
const STILL_FOR: Duration = Duration::from_millis(1_500);

#[test]
#[ignore = "breaks machines that it needs first: make failover"]
fn a_bad_network_and_a_machine_that_is_busy_cost_nobody_an_instance() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Faketime]) {
        return;
    }
    let lab = Lab::form();
    lab.ask("POST", "/v2/apps", &web("/steady", 9)).expect("it is taken");
    eventually("all instances are there", seconds(60), || lab.trouble());
    let before = instances(&lab);
    let length = Duration::from_secs(std::env::var("LENGTH").ok().and_then(|it| it.parse().ok()).unwrap_or(120));
    let all = |verb: &str| (1..=N).for_each(|it| drop(does(&verb.replace('@', &it.to_string()))));
    for (what, begin, end) in [
        ("three of ten packets are lost, to every machine", "loss @ 30", "pass"),
        ("every machine has a fifth of its processor's time", "slow @", "fast @"),
    ] {
        thread::sleep(WELL_FOR);
        all(begin);
        let (began, mut slowest) = (Instant::now(), Duration::ZERO);
        while began.elapsed() < length {
            let asked = Instant::now();
            assert_eq!(instances(&lab), before, "{what}, for {:.0?}", began.elapsed());
            slowest = slowest.max(asked.elapsed());
            thread::sleep(seconds(1));
        }
        all(end);
        eventually("all is well again", seconds(60), || lab.trouble());
        assert_eq!(instances(&lab), before, "{what}");
        figure(what, format!("for {length:?}, and nobody was replaced; the slowest answer took {slowest:.1?}"));
    }
    thread::sleep(WELL_FOR);
    // Shorter than a node may be silent.
    for round in 0..10 {
        let it = 1 + round % N;
        does(&format!("freeze {it}"));
        thread::sleep(STILL_FOR);
        does(&format!("thaw {it}"));
        eventually("all is well again", seconds(60), || lab.trouble());
        assert_eq!(instances(&lab), before, "a machine stood still for {STILL_FOR:?}, round {round}");
    }
    figure(
        &format!("machines stood still for {STILL_FOR:?}"),
        "ten times, leaders among them, and nobody was replaced",
    );
    // The agent beside a leader that falls silent is waited for least of all.
    for round in 0..3 {
        thread::sleep(WELL_FOR);
        let it = leader(&lab);
        // Not the shell that starts it, whose words are the same.
        let signal = |name: &str| does(&format!("in {it} pkill -{name} -f ^[^[:space:]]*ekiden.server"));
        signal("STOP");
        thread::sleep(seconds(5));
        signal("CONT");
        eventually("all is well again", seconds(60), || lab.trouble());
        assert_ne!(leader(&lab), it, "it has not hung");
        assert_eq!(instances(&lab), before, "a leader hung on a machine that was well, round {round}");
    }
    figure("a leader hung for 5s on a machine that was well", "three times, and nobody was replaced");
}
